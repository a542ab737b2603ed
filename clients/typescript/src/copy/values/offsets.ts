// The protocol counts bytes of UTF-8, and JavaScript counts units of UTF-16. Here an *offset* is in bytes, and an
// *index* is in units.

import {utf8Length} from "../../platform/utf8.js";

/** A place in a text. */
export interface Anchor {
  index: number;
  offset: number;
}

const START: Anchor = {
  index: 0,
  offset: 0
};
const CHUNK_LENGTH = 16_384;
const MIN_REMEMBERED_LENGTH = 1024;
const MAX_REMEMBERED_TEXTS = 8;

/** The latest place in each recently edited text, newest first. The next edit is usually near it. */
let recent: Array<Anchor&{text: string}> = [];

/** Makes conversions near this place cheap, however long the text is. */
export function rememberAnchor(text: string, anchor: Anchor): void {
  if (text.length < MIN_REMEMBERED_LENGTH) return;
  recent = [{...anchor, text}, ...recent.slice(0, MAX_REMEMBERED_TEXTS - 1)];
}

function anchorOf(text: string): Anchor {
  return (text.length >= MIN_REMEMBERED_LENGTH && recent.find(each => each.text === text)) || START;
}

/** Whether the index is between the two halves of a surrogate pair. */
export function splitsPair(text: string, index: number): boolean {
  return (text.codePointAt(index - 1) ?? 0) > 0xffff;
}

/** The index must not split a surrogate pair. */
export function offsetAt(text: string, index: number): number {
  const from = anchorOf(text);
  if (index === from.index) return from.offset;
  const distance = utf8Length(text.substring(from.index, index));
  const offset = from.offset + (index > from.index ? distance : -distance);
  rememberAnchor(text, {index, offset});
  return offset;
}

/** Returns undefined if the offset is outside the text or inside a code point. */
export function indexAt(text: string, target: number, from: Anchor = anchorOf(text)): number|undefined {
  if (!Number.isInteger(target) || target < 0) return undefined;
  let {index, offset} = from;
  // A unit has at least one byte, so this passes the target.
  if (offset > target) {
    let start = Math.max(0, index - (offset - target));
    if (splitsPair(text, start)) start--;
    offset -= utf8Length(text.slice(start, index));
    index = start;
  }
  while (offset < target && index < text.length) {
    // A unit has at most three bytes, so only the last code point can pass the target.
    let end = Math.min(text.length, index + Math.max(1, Math.min(CHUNK_LENGTH, Math.floor((target - offset) / 3))));
    if (splitsPair(text, end)) end++;
    offset += utf8Length(text.slice(index, end));
    index = end;
  }
  return offset === target ? index : undefined;
}
