import {isWellFormed} from "../json.js";
import type {EditHandle} from "./edit-handles.js";
import type {CopySession} from "./session.js";
import {splitsPair} from "./values/offsets.js";
import type {Splice, Splices} from "./values/splices.js";
import {checkPointer, resolveItems, textAt} from "./values/texts.js";

/** Applies splices to the text at `path`, as one edit. If it throws, nothing changes. */
export function editText(session: CopySession, path: string, splices: Splices): EditHandle {
  const {state} = session;
  checkPointer(path);
  session.throwUnlessEditable();
  const subject = `"${path}" in "${state.key}"`;
  const text = shownText(session, path, subject);
  for (const splice of splices) checkSplice(subject, text, splice);
  return session.submit(state.commitSplices(path, text, splices, performance.now()));
}

/** Appends to the text at `path`, which may name list items by their IDs. If it throws, nothing changes. */
export function appendText(session: CopySession, path: string, text: string, newRun: boolean): EditHandle {
  const {state} = session;
  checkPointer(path);
  session.throwUnlessEditable();
  const subject = `"${path}" in "${state.key}"`;
  const place = resolveItems(state.shownOrAbsent, path, subject);
  shownText(session, place.path, subject);
  checkNewText(subject, text);
  return session.submit(state.commitAppend({...place, text, newRun}, performance.now()));
}

function shownText({state}: CopySession, path: string, subject: string): string {
  const text = textAt(state.shownOrAbsent, path);
  if (text === undefined) throw new TypeError(`cannot edit ${subject} as text, because it is not a string`);
  return text;
}

function checkNewText(subject: string, text: string): void {
  if (typeof text === "string" && isWellFormed(text)) return;
  throw new TypeError(`the new text of ${subject} must be a string without half of a surrogate pair`);
}

function checkSplice(subject: string, current: string, {start, end, text}: Splice): void {
  checkNewText(subject, text);
  const range = `the range from ${start} to ${end}`;
  if (!(Number.isInteger(start) && Number.isInteger(end) && 0 <= start && start <= end && end <= current.length)) {
    throw new RangeError(`${range} is not within ${subject}, whose length is ${current.length}`);
  }
  // Reading a character would make the engine copy a text that has been appended to.
  if ([start, end].some(index => index < current.length && splitsPair(current, index))) {
    throw new RangeError(`${range} splits a surrogate pair of ${subject}`);
  }
}
