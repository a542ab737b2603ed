import {compareUtf8} from "./platform/utf8.js";

/**
 * A JSON value as the hub stores it. An integer beyond `Number.MAX_SAFE_INTEGER` is a `bigint`. All other numbers
 * are plain numbers, unless the option `exactFloats` makes a whole floating-point number such as `2.0` a {@link Float}.
 */
export type Json = null|boolean|number|bigint|Float|string|Json[]|JsonObject;

export interface JsonObject {
  [key: string]: Json;
}

/**
 * A floating-point number that stays one even if it is whole. The hub treats `2` and `2.0` as different values, but a
 * JavaScript number cannot tell them apart. Use `Number(x)` to get a plain number.
 */
export class Float {
  constructor(readonly value: number) {
    if (!Number.isFinite(value)) throw new TypeError(`a Float must be a finite number, not ${value}`);
  }

  valueOf(): number {
    return this.value;
  }

  toJSON(): number {
    return this.value;
  }

  /** The hub's canonical form: the shortest digits, with an exponent below 1e-4 and from 1e16. */
  toString(): string {
    const size = Math.abs(this.value);
    if (size !== 0 && (size < 1e-4 || size >= 1e16)) return this.value.toExponential().replace(/(e.)(\d)$/, "$10$2");
    return Number.isInteger(this.value) ? `${this.value}.0` : String(this.value);
  }
}

export function isObject(value: Json): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Float);
}

/** Copies an array or an object, with each child transformed. Returns any other value as it is. */
export function mapChildren(value: Json, transform: (child: Json) => Json): Json {
  if (Array.isArray(value)) return value.map(transform);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, child]) => [key, transform(child)]));
}

/** For an array or an object, whether the number at a key was a {@link Float} when the client read it. */
const hiddenFloats = new WeakMap<object, (key: string|number, value: number) => boolean>();

/**
 * Replaces each {@link Float} directly inside `container` with a plain number. {@link stringify} writes these numbers
 * as floats again, for as long as they are unchanged and in the same container.
 */
export function hideFloats<T extends Json[]|JsonObject>(container: T): T {
  const children: Array<[string | number, Json]> =
      Array.isArray(container) ? [...container.entries()] : Object.entries(container);
  const floats = new Map<string|number, number>();
  for (const [key, child] of children) {
    if (!(child instanceof Float)) continue;
    floats.set(key, child.value);
    Object.defineProperty(container, key, {value: child.value});
  }
  if (floats.size === 0) return container;
  // The items of an array can move, so the position matters only if the array also had an equal integer.
  const anywhere = new Set<unknown>(Array.isArray(container) ? floats.values() : []);
  for (const [, child] of children) anywhere.delete(child);
  hiddenFloats.set(container, (key, value) => floats.get(key) === value || anywhere.has(value));
  return container;
}

/** More than the hub accepts, and far less than the call stack allows. */
export const MAX_DEPTH = 512;

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Whether the text has no half of a surrogate pair. */
export function isWellFormed(text: string): boolean {
  return (text as {isWellFormed?: () => boolean}).isWellFormed?.() ?? !LONE_SURROGATE.test(text);
}

/** Writes JSON with exact numbers. Throws a `TypeError` for a value that JSON would change. */
export function stringify(value: unknown): string {
  return new Writer("request").write(value);
}

/** Like {@link stringify}, with keys in the order of their UTF-8 bytes and no hidden floats. Signatures cover this. */
export function stringifyCanonical(value: unknown): string {
  return new Writer("canonical").write(value);
}

class Writer {
  private readonly path: Array<string|number> = [];

  constructor(private readonly form: "request"|"canonical") {}

  write(value: unknown): string {
    switch (typeof value) {
      case "string":
        if (!isWellFormed(value)) throw this.unsupported("a string with half of a surrogate pair");
        return JSON.stringify(value);
      case "boolean":
        return String(value);
      case "number":
        if (!Number.isFinite(value)) throw this.unsupported(String(value));
        // A number beyond 2^53 may have been rounded, so it must not pass for an exact integer.
        return String(Number.isSafeInteger(value) ? value : new Float(value));
      case "bigint":
        if (BigInt.asIntN(64, value) !== value) throw this.unsupported("an integer outside the 64-bit range");
        return String(value);
      case "object":
        return value === null ? "null" : this.object(value);
      default:
        if (typeof value === "function" && "toJSON" in value) return this.object(value);
        throw this.unsupported(value === undefined ? "undefined" : `a ${typeof value}`);
    }
  }

  private object(value: object): string {
    if (value instanceof Float) return String(value);
    if (value instanceof Date && Number.isNaN(value.getTime())) throw this.unsupported("an invalid Date");
    const {toJSON} = value as {toJSON?: unknown};
    const plain: unknown = typeof toJSON === "function" ? toJSON.call(value) : value;
    if (typeof plain !== "object" || plain === null) return this.write(plain);
    const wasFloat = this.form === "request" ? hiddenFloats.get(plain) : undefined;
    const child = (key: string|number, item: unknown) =>
        this.child(key, typeof item === "number" && wasFloat?.(key, item) ? new Float(item) : item);
    // Array.from visits the holes of a sparse array, unlike map.
    if (Array.isArray(plain)) return `[${Array.from(plain, (item, index) => child(index, item)).join(",")}]`;

    // JSON.stringify would write a Map, a Set, an Error or a Promise as {}.
    const kind = Object.prototype.toString.call(plain).slice("[object ".length, -1);
    if (kind !== "Object") throw this.unsupported(`an instance of ${kind}`);
    const entries = Object.entries(plain).filter(([, item]) => item !== undefined);
    if (this.form === "canonical") entries.sort(([first], [second]) => compareUtf8(first, second));
    return `{${entries.map(([key, item]) => `${this.write(key)}:${child(key, item)}`).join(",")}}`;
  }

  private child(step: string|number, value: unknown): string {
    if (this.path.length >= MAX_DEPTH) throw this.unsupported("a value that is circular or nested too deeply");
    this.path.push(step);
    const text = this.write(value);
    this.path.pop();
    return text;
  }

  private unsupported(what: string): TypeError {
    const place = this.path.length ? ` (at /${this.path.slice(0, 8).join("/")})` : "";
    return new TypeError(`cannot send ${what} as JSON${place}`);
  }
}
