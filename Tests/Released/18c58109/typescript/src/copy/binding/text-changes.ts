// Moves carets and unsent input past other changes of a text. Unlike the steps of the protocol, these never collide.

import {splitsPair} from "../values/offsets.js";
import {Splice, spliceBetween, Splices} from "../values/splices.js";

// These bound the search for unchanged parts inside a replaced range.
const ANCHOR_LENGTHS = [32, 8, 3];
const PROBES_PER_LENGTH = 8;
const MAX_SEARCHED_LENGTH = 4_000_000;

type Side = "before"|"after";

/** @param side Where the position ends up if text is inserted exactly there. */
export function movePosition(position: number, splices: Splices, side: Side): number {
  let moved = position;
  for (const {start, end, text} of splices) {
    if (start > position || (start === position && side === "before")) break;
    moved += text.length - (Math.min(end, position) - start);
  }
  return moved;
}

/**
 * Moves two changes of one text past each other, so that each applies after the other. Neither removes what the other
 * inserts. At the same place, `first` inserts first.
 */
export function moveChanges(first: Splices, second: Splices): [Splices, Splices] {
  return [moveChange(first, second, "before"), moveChange(second, first, "after")];
}

function moveChange(splices: Splices, other: Splices, side: Side): Splices {
  const moved: Splice[] = [];
  const add = (start: number, length: number, text: string) => {
    const last = moved.at(-1);
    if (last?.end === start) {
      last.end += length;
      last.text += text;
    } else if (length > 0 || text !== "") {
      moved.push({start, end: start + length, text});
    }
  };
  const remove = (start: number, end: number) =>
      start < end && add(movePosition(start, other, "after"), end - start, "");
  for (const {start, end, text} of splices) {
    add(movePosition(start, other, side), 0, text);
    let next = start;
    for (const each of other) {
      remove(next, Math.min(each.start, end));
      next = Math.max(next, each.end);
    }
    remove(next, end);
  }
  return moved;
}

/** The change that undoes `splices` of `text`. */
export function invert(text: string, splices: Splices): Splices {
  let growth = 0;
  return splices.map(splice => {
    const start = splice.start + growth;
    growth += splice.text.length - (splice.end - splice.start);
    // A slice would keep the whole text in memory.
    return {start, end: start + splice.text.length, text: structuredClone(text.slice(splice.start, splice.end))};
  });
}

/** Finds a change between two texts. A caret between two changed places then stays at its characters. */
export function findSplices(before: string, after: string): Splices {
  return refine(before, {start: 0, end: before.length, text: after});
}

/** Splits a splice of `text` at the parts that it does not really change. */
export function refine(text: string, whole: Splice): Splices {
  if (whole.start === whole.end || whole.text === "") return [whole];
  const splices: Splice[] = [];
  let budget = MAX_SEARCHED_LENGTH;
  const split = (offset: number, before: string, after: string) => {
    if (before === after) return;
    const {start, end, text: added} = spliceBetween(before, after);
    const removed = before.slice(start, end);
    // The constant also limits the number of splices, and so the depth of this recursion.
    budget -= removed.length + added.length + 10_000;
    const anchor = budget > 0 ? findAnchor(removed, added) : undefined;
    if (!anchor) return void splices.push({start: offset + start, end: offset + end, text: added});
    const [inRemoved, inAdded] = anchor;
    split(offset + start, removed.slice(0, inRemoved), added.slice(0, inAdded));
    split(offset + start + inRemoved, removed.slice(inRemoved), added.slice(inAdded));
  };
  split(whole.start, text.slice(whole.start, whole.end), whole.text);
  return splices;
}

/** Returns the indexes of a piece that each text has exactly once. */
function findAnchor(before: string, after: string): [number, number]|undefined {
  for (const length of ANCHOR_LENGTHS.filter(each => each <= before.length)) {
    for (let probe = 0; probe <= PROBES_PER_LENGTH; probe++) {
      const index = Math.round((before.length - length) * probe / PROBES_PER_LENGTH);
      const piece = before.slice(index, index + length);
      const found = after.indexOf(piece);
      if (found < 0 || splitsPair(before, index) || after.includes(piece, found + 1)) continue;
      if (before.indexOf(piece) === before.lastIndexOf(piece)) return [index, found];
    }
  }
  return undefined;
}
