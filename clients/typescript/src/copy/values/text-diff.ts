// See "Comparing texts" in docs/internals/CopyProtocol.md.

import {commonMatches, longestOrdered, Match, uniqueMatches} from "./sequences.js";
import {applySplices, equalEndLength, equalStartLength, shifted, Splice, spliceBetween, Splices} from "./splices.js";
import {wordEnd, wordStart} from "./words.js";

const MAX_SPLICES = 1000;
/** Enough for about 2,800 differing tokens without a unique one between them. More takes more time and memory. */
const MAX_WORK = 4_000_000;

const LINES = /[^\n]*\n|[^\n]+/g;
const TOKENS = /[A-Za-z0-9]+|[^]/gu;
const BLANK = /^[ \t\r\n]*$/;

/** A part of the old text, which begins at `start`, and the part of the new text that takes its place. */
interface Gap {
  start: number;
  before: string;
  after: string;
}

/** The small splices that turn `before` into `after`. In a typed text, a replacement takes whole words. */
export function compareTexts(before: string, after: string, isTyped: boolean): Splices {
  if (before === after) return [];
  const shorter = Math.min(before.length, after.length);
  if (before.slice(0, shorter) === after.slice(0, shorter)) {
    return [{start: shorter, end: before.length, text: after.slice(shorter)}];
  }
  const changed = withoutEqualLines({start: 0, before, after});
  const splices = [];
  for (const splice of compareLines(changed, isTyped)) {
    if (splices.push(splice) > MAX_SPLICES) return [replacing(changed)];
  }
  return splices;
}

function* compareLines(changed: Gap, isTyped: boolean): Generator<Splice, void> {
  const budget = {work: MAX_WORK};
  const [before, after] = split(changed, LINES);
  const unique = uniqueMatches(before, after).filter(([index]) => !BLANK.test(before[index] as string));
  const uniqueLines = new Set(unique.map(([index]) => before[index]));
  for (const between of gapsBetween(changed.start, before, after, longestOrdered(unique))) {
    const gap = withoutEqualLines(between);
    // A unique line inside a gap has moved.
    if (!gap.before || !gap.after || gap.before.match(LINES)?.some(line => uniqueLines.has(line))) {
      yield replacing(gap);
      continue;
    }
    const splices = compareTokens({...gap, start: 0}, (...sides) => longestOrdered(uniqueMatches(...sides)))
                        .flatMap(part => compareTokens(part, (...sides) => commonMatches(...sides, budget)))
                        .map(part => shifted(spliceBetween(part.before, part.after), part.start));
    for (const splice of isTyped ? withWholeWords(gap.before, splices) : splices) yield shifted(splice, gap.start);
  }
}

function compareTokens(whole: Gap, findMatches: (before: string[], after: string[]) => Match[]): Gap[] {
  const gap = withoutEqualEnds(whole, isTokenBoundary);
  if (!gap.before || !gap.after) return [gap];
  const [before, after] = split(gap, TOKENS);
  return [...gapsBetween(gap.start, before, after, findMatches(before, after))];
}

function split({before, after}: Gap, pattern: RegExp): [string[], string[]] {
  return [before.match(pattern) ?? [], after.match(pattern) ?? []];
}

/** Leaves out the gaps whose sides are equal. */
function* gapsBetween(first: number, before: string[], after: string[], matches: Match[]): Generator<Gap, void> {
  let start = first;
  let oldNext = 0;
  let newNext = 0;
  for (const [oldIndex, newIndex] of [...matches, [before.length, after.length] as const]) {
    const removed = before.slice(oldNext, oldIndex).join("");
    const added = after.slice(newNext, newIndex).join("");
    if (removed !== added) yield {start, before: removed, after: added};
    start += removed.length + (before[oldIndex]?.length ?? 0);
    oldNext = oldIndex + 1;
    newNext = newIndex + 1;
  }
}

function withoutEqualLines(gap: Gap): Gap {
  return withoutEqualEnds(gap, (text, index) => index === 0 || text[index - 1] === "\n");
}

function withoutEqualEnds(gap: Gap, isBoundary: (text: string, index: number) => boolean): Gap {
  let head = equalStartLength(gap.before, gap.after);
  while (!isBoundary(gap.before, head) || !isBoundary(gap.after, head)) head--;
  const before = gap.before.slice(head);
  const after = gap.after.slice(head);
  let tail = equalEndLength(before, after);
  while (tail > 0 && !(isBoundary(before, before.length - tail) && isBoundary(after, after.length - tail))) tail--;
  const cut = (text: string) => text.slice(0, text.length - tail);
  return {start: gap.start + head, before: cut(before), after: cut(after)};
}

function isInToken(text: string, index: number): boolean {
  return /[A-Za-z0-9]/.test(text.charAt(index));
}

function isTokenBoundary(text: string, index: number): boolean {
  return !isInToken(text, index - 1) || !isInToken(text, index);
}

/** Two replacements in one word or number must overlap, or else `30` could become `65` from `60` and `35`. */
function withWholeWords(text: string, splices: Splices): Splices {
  const groups: Array<{start: number, end: number, members: Splice[]}> = [];
  for (const splice of splices) {
    let {start, end} = splice;
    if (start < end && splice.text) {
      start = wordStart(text, start);
      end = wordEnd(text, end);
    }
    const last = groups.at(-1);
    if (last && start < last.end) {
      last.end = Math.max(last.end, end);
      last.members.push(shifted(splice, -last.start));
    } else {
      groups.push({start, end, members: [shifted(splice, -start)]});
    }
  }
  return groups.map(({start, end, members}) => ({start, end, text: applySplices(text.slice(start, end), members)}));
}

function replacing({start, before, after}: Gap): Splice {
  return {start, end: start + before.length, text: after};
}
