// The client reads `2.0` as the plain number 2. Written back as `2`, it would count as a change of the value.
// The client therefore remembers the values in which it has hidden such floats, and restores them in a later write.

import {hasFloats, restoreFloats, withHiddenFloats} from "../floats.js";
import {isObject, Json, stringify} from "../json.js";
import {parse} from "../json-parser.js";

// The characters that one client keeps by base or by key. Values without whole floats take none. A value of 8 MiB
// fits under both names.
const MAX_REMEMBERED_SIZE = 20 * 1024 * 1024;
const ENTRY_OVERHEAD = 256;

/** A value with its floats. It is JSON text, so a program cannot change it. */
export interface Original {
  text: string;
  /** Where the value is in its document. */
  path: string;
  /** Set if the hub has since applied edits to it. The client does not know their result. */
  isOutdated?: boolean;
}

/** By reading, write result or value. An entry lasts as long as the program holds that object. */
const byObject = new WeakMap<object, Original|undefined>();

const isReference = (value: unknown): value is object => typeof value === "object" && value !== null;
const sizeOf = (original: Original) => original.text.length + ENTRY_OVERHEAD;

/** Names a key or a memory entry, starting with its swarm. */
export type Place = ReadonlyArray<string|undefined>;

/** The originals of one client. With `exactFloats`, nothing is hidden, so nothing is remembered or restored. */
export class Originals {
  /** By base or by {@link Place}, oldest first. A base has a hash of its key and value, so swarms can share it. */
  private readonly byName = new Map<string, Original>();
  private size = 0;

  constructor(private readonly exactFloats: boolean) {}

  /** Takes a response that was parsed with exact floats, and returns it as the program expects it. */
  present<T extends {value?: Json, base?: string, path?: string}>(response: T, place?: Place): T {
    if (this.exactFloats) return response;
    const plain = hasFloats(response as Json) ? withHiddenFloats(response as Json) as T : response;
    const original = this.describe(response.value, response.path);
    this.remember(plain, original);
    if (place) this.store(JSON.stringify(place), original);
    if (original && isReference(plain.value)) byObject.set(plain.value, original);
    return plain;
  }

  /** Returns undefined if the value has no floats to restore. */
  describe(value: Json|undefined, path = ""): Original|undefined {
    return !this.exactFloats && value !== undefined && hasFloats(value) ? {text: stringify(value), path} : undefined;
  }

  /** Remembers the value that a reading or a write result names. */
  remember(holder: {base?: string}, original: Original|undefined): void {
    byObject.set(holder, original);
    // A reading of the same value has the same base, and its original is exact.
    if (holder.base === undefined || (original?.isOutdated && this.byName.has(holder.base))) return;
    this.store(holder.base, original);
  }

  /** The whole value that this client last read from a place, if it had floats. */
  lastRead(place: Place): Json|undefined {
    return this.byName.size === 0 ? undefined : valueOf(this.byName.get(JSON.stringify(place)));
  }

  /** Restores the floats of the value that was last read from a place. */
  restoreAt(place: Place, value: unknown): unknown {
    const before = this.lastRead(place);
    return before === undefined ? value : this.restore(value, before);
  }

  /** After a write of a whole value, keeps only those floats of the last read that the write has kept. */
  replaced(place: Place, value: unknown): void {
    const name = JSON.stringify(place);
    if (this.byName.has(name)) this.store(name, this.describe(this.restore(value)));
  }

  /** Finds the value behind a reading, a write result or the text of a base. */
  ofBase(base: unknown): Original|undefined {
    if (isReference(base) && byObject.has(base)) return this.ofValue(base);
    const text = isReference(base) ? (base as {base?: unknown}).base : base;
    return typeof text === "string" ? this.byName.get(text) : undefined;
  }

  /** Finds the original of an array or an object that the client has returned. */
  ofValue(value: unknown): Original|undefined {
    return !this.exactFloats && isReference(value) ? byObject.get(value) : undefined;
  }

  /** Restores the floats of `before`, or else those that the client has hidden in `value` itself. */
  restore(value: unknown, before?: Json): Json|undefined {
    if (value === undefined) return undefined;
    return restoreFloats(before ?? valueOf(this.ofValue(value)), parse(stringify(value)));
  }

  private store(name: string, original: Original|undefined): void {
    this.forget(name);
    if (!original) return;
    this.byName.set(name, original);
    this.size += sizeOf(original);
    for (const oldest of this.byName.keys()) {
      if (this.size <= MAX_REMEMBERED_SIZE) break;
      this.forget(oldest);
    }
  }

  private forget(name: string): void {
    const original = this.byName.get(name);
    if (original) this.size -= sizeOf(original);
    this.byName.delete(name);
  }
}

export function valueOf(original: Original|undefined): Json|undefined {
  return original && parse(original.text);
}

/** Returns a function that finds the part of an original at a path of its document. */
export function partsOf(original: Original|undefined): (path: string) => Json | undefined {
  const value = valueOf(original);
  return path => {
    if (!original || !`${path}/`.startsWith(`${original.path}/`)) return undefined;
    return path.slice(original.path.length).split("/").slice(1).reduce(childAt, value);
  };
}

function childAt(parent: Json|undefined, segment: string): Json|undefined {
  const name = segment.replaceAll("~1", "/").replaceAll("~0", "~");
  if (Array.isArray(parent)) {
    if (/^\d+$/.test(name)) return parent[Number(name)];
    return parent.find(item => isObject(item) && typeof item.id !== "object" && name === `id=${item.id}`);
  }
  return parent !== undefined && isObject(parent) && Object.hasOwn(parent, name) ? parent[name] : undefined;
}
