// A draft copies the flat records of a long list at once, because an accessor for each costs several times as much.

import type {JsonObject} from "../../json.js";
import type {Container} from "./tree.js";

const MAX_FIELDS = 12;

/** The objects with more fields. Even starting to list them takes a pass over all. */
const wideRecords = new WeakSet<Container>();

/** Lets a subclass add its private fields to any object. */
class Adopting {
  constructor(object: object) {
    return object;
  }
}

/** A plain object that knows its source. No program can see a private field, and it is faster than a map. */
export class FlatCopy extends Adopting {
  readonly #source: JsonObject;
  readonly #fieldCount: number;

  private constructor(fields: JsonObject, source: JsonObject, fieldCount: number) {
    super(fields);
    this.#source = source;
    this.#fieldCount = fieldCount;
  }

  /** Returns undefined unless the value is an object with a few fields, none of which is a container or a `Float`. */
  static of(value: Container): object|undefined {
    if (Array.isArray(value) || wideRecords.has(value)) return undefined;
    // V8 is slow to add a private field to the result of a spread.
    const fields: JsonObject = {};
    let count = 0;
    let isFlat = true;
    for (const name in value) {
      const field = value[name] ?? null;
      isFlat &&= name !== "__proto__" && (field === null || typeof field !== "object");
      if (isFlat) fields[name] = field;
      if (++count <= MAX_FIELDS) continue;
      wideRecords.add(value);
      return undefined;
    }
    return isFlat ? new FlatCopy(fields, value, count) : undefined;
  }

  static sourceOf(part: object): JsonObject|undefined {
    return #source in part ? part.#source : undefined;
  }

  /** Returns undefined unless the part is a copy that still equals its source. */
  static unchangedSourceOf(part: unknown): JsonObject|undefined {
    if (typeof part !== "object" || part === null || !(#source in part)) return undefined;
    const source = part.#source;
    const fields = part as object as JsonObject;
    let count = 0;
    for (const name in fields) {
      if (fields[name] === undefined || fields[name] !== source[name]) return undefined;
      count++;
    }
    return count === part.#fieldCount ? source : undefined;
  }
}
