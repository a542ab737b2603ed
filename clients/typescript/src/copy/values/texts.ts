// Reads and replaces the text at a path. An absent or null part counts as an empty text.

import {isWellFormed, Json} from "../../json.js";
import {isItemId, positionIn} from "../../transactions/paths.js";
import {childOf, childPath, indexIn, isRecord, Maybe, segmentsOf, withFields} from "./tree.js";

export function checkPointer(path: string): void {
  if (typeof path === "string" && /^(\/([^~/]|~[01])*)*$/.test(path) && isWellFormed(path)) return;
  throw new TypeError(`the path must be a JSON Pointer, such as "/notes", not ${JSON.stringify(path)}`);
}

/** Returns undefined if the path has another kind of value, or if only a new list item could hold the text. */
export function textAt(value: Maybe, path: string): string|undefined {
  let part = value;
  for (const segment of segmentsOf(path)) {
    const hasRoom = Array.isArray(part) ? indexIn(part, segment) !== undefined : isRecord(part ?? {});
    if (!hasRoom) return undefined;
    part = childOf(part, segment);
  }
  part ??= "";
  return typeof part === "string" ? part : undefined;
}

/**
 * Replaces each `id=VALUE` with its item's index. `pattern` has `*` for each index. Throws if an item is missing.
 * @param subject Names the text in an error.
 */
export function resolveItems(value: Maybe, given: string, subject: string): {path: string, pattern: string} {
  let part = value;
  let path = "";
  let pattern = "";
  for (const segment of segmentsOf(given)) {
    const list = Array.isArray(part) ? part : isItemId(segment) && !isRecord(part) ? [] : undefined;
    const name = list ? String(positionIn(list, segment)) : segment;
    part = childOf(part, name);
    if (list && part === undefined) {
      const problem = isItemId(segment) && positionIn(list, segment) === undefined ? "several items" : "no item";
      throw new RangeError(`cannot edit ${subject}, because "${path}" has ${problem} "${segment}"`);
    }
    path = childPath(path, name);
    pattern = childPath(pattern, list ? "*" : name);
  }
  return {path, pattern};
}

/** Creates missing objects. `textAt` must have returned a text for this path. */
export function withText(value: Maybe, path: string, text: string): Json {
  const place = (part: Maybe, [segment, ...rest]: string[]): Json => {
    if (segment === undefined) return text;
    const child = place(childOf(part, segment), rest);
    if (Array.isArray(part)) return part.map((item, index) => index === Number(segment) ? child : item);
    return withFields(isRecord(part) ? part : {}, [[segment, child]]);
  };
  return place(value, segmentsOf(path));
}
