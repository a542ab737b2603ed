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
  const start = equalStartLength(before, after);
  const kept = equalEndLength(before.slice(start), after.slice(start));
  return {start, end: before.length - kept, text: after.slice(start, after.length - kept)};
}

export function shifted({start, end, text}: Splice, distance: number): Splice {
  return {start: start + distance, end: end + distance, text};
}

/** The length of the equal code points at the start. */
export function equalStartLength(before: string, after: string): number {
  const shorter = Math.min(before.length, after.length);
  const length = longestMatch(shorter, (from, to) => before.slice(from, to) === after.slice(from, to));
  return splitsPair(before, length) || splitsPair(after, length) ? length - 1 : length;
}

export function equalEndLength(before: string, after: string): number {
  const shorter = Math.min(before.length, after.length);
  const tail = (text: string, from: number, to: number) => text.slice(text.length - to, text.length - from);
  const length = longestMatch(shorter, (from, to) => tail(before, from, to) === tail(after, from, to));
  return splitsPair(before, before.length - length) || splitsPair(after, after.length - length) ? length - 1 : length;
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
