import {Json, stringify} from "../../json.js";
import {utf8Length} from "../../platform/utf8.js";
import {Container, isContainer} from "./tree.js";

const MAX_VALUE_BYTES = 512 * 1024;
const MAX_VALUE_DEPTH = 64;

interface Size {
  bytes: number;
  depth: number;
}

const sizes = new WeakMap<Container, Size>();

/**
 * Throws if no hub would store the value. It measures each array and object only once.
 * @param levelsAbove The depth at which the value is in its key.
 */
export function checkLimits(subject: string, value: Json, levelsAbove = 0): void {
  const {bytes, depth} = sizeOf(value);
  if (bytes > MAX_VALUE_BYTES) {
    throw new RangeError(`the value of ${subject} would exceed 512 KiB; split it across several keys`);
  }
  if (levelsAbove + depth > MAX_VALUE_DEPTH) {
    throw new RangeError(`the value of ${subject} cannot be nested deeper than ${MAX_VALUE_DEPTH} levels`);
  }
}

function sizeOf(value: Json): Size {
  if (!isContainer(value)) return {bytes: utf8Length(stringify(value)), depth: 0};
  const known = sizes.get(value);
  if (known) return known;
  const parts = Array.isArray(value) ? value : Object.entries(value).flat(1) as Json[];
  // The brackets, and a comma or a colon between two parts.
  const size = {bytes: Math.max(2, parts.length + 1), depth: 1};
  for (const part of parts) {
    const {bytes, depth} = sizeOf(part);
    size.bytes += bytes;
    size.depth = Math.max(size.depth, depth + 1);
  }
  sizes.set(value, size);
  return size;
}
