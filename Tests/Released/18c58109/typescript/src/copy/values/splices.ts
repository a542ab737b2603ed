import {splitsPair} from "./offsets.js";

/** Replaces the UTF-16 units from `start` to `end` with `text`. */
export interface Splice {
  start: number;
  end: number;
  text: string;
}

/** One change of a text: splices in ascending order, which do not overlap and all count from the old text. */
export type Splices = readonly Splice[];

export function applySplices(text: string, splices: Splices): string {
  let result = "";
  let kept = 0;
  for (const splice of splices) {
    result += text.slice(kept, splice.start) + splice.text;
    kept = splice.end;
  }
  return result + text.slice(kept);
}

/** The splice that is left after the equal code points at the start, and then at the end. */
export function spliceBetween(before: string, after: string): Splice {
  const shorter = Math.min(before.length, after.length);
  let start = longestMatch(shorter, (from, to) => before.slice(from, to) === after.slice(from, to));
  if (splitsPair(before, start) || splitsPair(after, start)) start--;
  const tail = (text: string, from: number, to: number) => text.slice(text.length - to, text.length - from);
  let kept = longestMatch(shorter - start, (from, to) => tail(before, from, to) === tail(after, from, to));
  if (splitsPair(before, before.length - kept) || splitsPair(after, after.length - kept)) kept--;
  return {start, end: before.length - kept, text: after.slice(start, after.length - kept)};
}

/** Compares whole ranges, which the engine does far faster than a loop over their units. */
function longestMatch(limit: number, matches: (from: number, to: number) => boolean): number {
  if (matches(0, limit)) return limit;
  let length = 0;
  for (let tooLong = limit; tooLong - length > 1;) {
    const middle = (length + tooLong) >>> 1;
    if (matches(length, middle)) {
      length = middle;
    } else {
      tooLong = middle;
    }
  }
  return length;
}
