// Moves carets and unsent input past other changes of a text. Unlike the steps of the protocol, these never collide.

import {shifted, Splice, Splices} from "../values/splices.js";
import {compareTexts} from "../values/text-diff.js";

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
 * How far a caret must advance to stay behind the spaces and signs that the user has typed. If another author removes
 * the words around them, the hub keeps them, but its comparison can pair them with equal characters before them.
 *
 * @param typed The spaces and signs that were directly before the caret.
 * @param kept How many of them the change claims to keep.
 */
export function slipOfCaret(text: string, caret: number, typed: string, kept: number): number {
  let slip = Math.max(0, typed.length - kept);
  while (slip > 0 && !text.startsWith(typed.slice(-slip), caret)) slip--;
  return slip;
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

/** For a change that has no steps. A caret between two changed places then stays at its characters. */
export function findSplices(before: string, after: string): Splices {
  return compareTexts(before, after, false);
}

/** Narrows a replacement, which can be a whole word or a whole rewrite, to what it changes. */
export function refine(text: string, whole: Splice): Splices {
  return findSplices(text.slice(whole.start, whole.end), whole.text).map(splice => shifted(splice, whole.start));
}
