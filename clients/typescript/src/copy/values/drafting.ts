// A draft is made of ordinary arrays and objects, because structuredClone rejects proxies. Each nested part is behind
// an accessor, which copies one level when the program first reads it.

import {hasFloats, restoreFloats} from "../../floats.js";
import {Float, isWellFormed, Json, MAX_DEPTH, stringify} from "../../json.js";
import {parse, setOwn} from "../../json-parser.js";
import {FlatCopy} from "./flat-copies.js";
import {sourceOfView} from "./frozen.js";
import {Container, fieldOf, isContainer, isRecord, Maybe, objectOf, withSortedFields} from "./tree.js";

/** A list of up to this many items has an accessor for each container. */
const FEW_ITEMS = 16;

export const INSPECT = Symbol.for("nodejs.util.inspect.custom");

/** Makes Node's `console.log` show the parts instead of their accessors. */
function inspect(this: object): object {
  return Array.isArray(this) ? [...this] : {...this};
}

/** Turns a value into a mutable draft, and the draft back into a value that shares all untouched parts. */
export class Drafting {
  /** The part of the value that each array or object of the draft began as. */
  private readonly sources = new Map<object, Container>();
  /** While it is set, an accessor returns an unread part without copying it. */
  private isFinishing = false;

  constructor(private readonly exactFloats: boolean) {}

  open(value: Json): unknown {
    if (!isContainer(value)) return this.scalar(value);
    const draft = Array.isArray(value) ? this.openList(value) : this.openObject(value);
    this.sources.set(draft, value);
    return Object.defineProperty(draft, INSPECT, {value: inspect});
  }

  /** Throws a `TypeError` if the draft is not JSON. */
  finish(draft: unknown, original: Json): Json {
    try {
      this.isFinishing = true;
      return this.settle(draft, original, 0);
    } catch (error) {
      this.isFinishing = false;
      // This error also says where the fault is.
      stringify(draft);
      throw error;
    } finally {
      this.isFinishing = false;
    }
  }

  private scalar(value: Json): Json {
    if (!(value instanceof Float)) return value;
    return this.exactFloats ? new Float(value.value) : value.value;
  }

  private openList(source: Json[]): unknown[] {
    const draft: unknown[] = source.slice();
    source.forEach((item, index) => {
      if (item instanceof Float) draft[index] = this.scalar(item);
      if (!isContainer(item)) return;
      const copy = source.length > FEW_ITEMS ? FlatCopy.of(item) : undefined;
      if (!copy) return this.defer(draft, index, item);
      draft[index] = copy;
    });
    return draft;
  }

  private openObject(source: Record<string, Json>): object {
    const draft = {};
    for (const [name, value] of Object.entries(source)) {
      if (isContainer(value)) {
        this.defer(draft, name, value);
      } else {
        setOwn(draft, name, this.scalar(value));
      }
    }
    return draft;
  }

  private defer(parent: object, key: string|number, source: Container): void {
    let part: unknown = source;
    const get = () => {
      if (part === source && !this.isFinishing) part = this.open(source);
      return part;
    };
    Object.defineProperty(parent, key, {get, set: value => part = value, enumerable: true, configurable: true});
  }

  /** @param original The value that was in this place before. Its floats are restored where the number is the same. */
  private settle(draft: unknown, original: Maybe, depth: number): Json {
    if (draft === original && draft !== undefined) return original as Json;
    if (depth > MAX_DEPTH) throw new TypeError("the draft is circular or nested too deeply");
    if (typeof draft === "string" && isWellFormed(draft)) return draft;
    if (typeof draft === "object" && draft !== null) {
      const shared = sourceOfView(draft);
      if (shared) return shared;
      const source = this.sourceOf(draft) ?? original;
      if (typeof (draft as {toJSON?: unknown}).toJSON !== "function") {
        if (Array.isArray(draft)) return this.settleList(draft, Array.isArray(source) ? source : [], depth + 1);
        if (Object.getPrototypeOf(draft) === Object.prototype) return this.settleObject(draft, source, depth + 1);
      }
    }
    return this.restore(original, withSortedFields(parse(stringify(draft))));
  }

  private settleObject(draft: object, source: Maybe, depth: number): Json {
    const fields: Array<[string, Json]> = [];
    for (const name of Object.keys(draft)) {
      const part = (draft as Record<string, unknown>)[name];
      const original = fieldOf(source, name);
      if (part === undefined) continue;
      // A new name must be valid Unicode.
      if (original === undefined) stringify(name);
      fields.push([name, this.settle(part, original, depth)]);
    }
    const isSame = isRecord(source) && fields.length === Object.keys(source).length &&
        fields.every(([name, value]) => value === fieldOf(source, name));
    return isSame ? source : objectOf(fields);
  }

  /** Items can move, so an index does not identify their originals. */
  private settleList(draft: unknown[], source: Json[], depth: number): Json {
    const items: Json[] = [];
    /** The indexes of scalars and new parts. */
    const untraced: number[] = [];
    const traced: Json[] = [];
    for (let index = 0; index < draft.length; index++) {
      const part = draft[index];
      const unchanged = FlatCopy.unchangedSourceOf(part);
      if (unchanged) {
        items.push(unchanged);
        traced.push(unchanged);
        continue;
      }
      const isKept = part === source[index] && part !== undefined;
      items.push(isKept ? part as Json : this.settle(part, undefined, depth));
      const origin = typeof part === "object" && part !== null ? this.originOf(part, isKept) : undefined;
      if (origin) {
        traced.push(origin);
      } else {
        untraced.push(index);
      }
    }
    if (!this.exactFloats && untraced.length > 0) restoreUntraced(items, untraced, withoutTraced(source, traced));
    return items.length === source.length && items.every((item, index) => item === source[index]) ? source : items;
  }

  private originOf(part: object, isKept: boolean): Maybe {
    return isKept ? part as Json : this.sourceOf(part) ?? sourceOfView(part);
  }

  private sourceOf(part: object): Container|undefined {
    return FlatCopy.sourceOf(part) ?? this.sources.get(part);
  }

  private restore(original: Maybe, edited: Json): Json {
    return this.exactFloats ? edited : restoreFloats(original, edited);
  }
}

function withoutTraced(source: Json[], traced: Json[]): Json[] {
  if (traced.every((item, index) => item === source[index])) return source.slice(traced.length);
  const known = new Set(traced);
  return source.filter(item => !known.has(item));
}

function restoreUntraced(items: Json[], indexes: number[], originals: Json[]): void {
  if (!hasFloats(originals)) return;
  const restored = restoreFloats(originals, indexes.map(index => items[index] as Json)) as Json[];
  indexes.forEach((index, position) => items[index] = restored[position] as Json);
}
