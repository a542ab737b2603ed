// Reads and replaces the text at a path. An absent or null part counts as an empty text.

import type {Json} from "../../json.js";
import {childOf, indexIn, isRecord, Maybe, segmentsOf, withFields} from "./tree.js";

export function checkPointer(path: string): void {
  if (typeof path === "string" && /^(\/([^~/]|~[01])*)*$/.test(path)) return;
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
