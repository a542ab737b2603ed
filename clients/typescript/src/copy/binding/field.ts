import {applySplices, Splice, spliceBetween, Splices} from "../values/splices.js";
import {splitsPair} from "../values/offsets.js";
import {findSplices, movePosition, slipOfCaret} from "./text-changes.js";

/** An `HTMLTextAreaElement` or an `HTMLInputElement`. A program for Node can compile without those types. */
export interface TextField {
  readonly type: string;
  value: string;
  readOnly: boolean;
  selectionStart: number|null;
  selectionEnd: number|null;
}

export interface BindOptions {
  /**
   * Called if the copy refuses what the user has entered, such as a paste beyond the size limit. The field has undone
   * that input. It is also called with an `EditRejectedError` if the key's schema refuses the text. The field keeps
   * that text, and is `:invalid` until it is saved. The default is a warning.
   */
  onError?: (error: unknown) => void;
}

export interface Selection {
  start: number;
  end: number;
}

/** Other inputs have no selection, or trim their value. */
const FIELD_TYPES = ["textarea", "text", "search", "tel", "password"];

export function checkField(field: TextField): HTMLTextAreaElement {
  if (FIELD_TYPES.includes(field?.type)) return field as HTMLTextAreaElement;
  throw new TypeError("copy.bindText needs a textarea, or an input of the type text, search, tel or password");
}

/** The element of the field's page that has the focus, also inside a shadow tree. */
export function focusedElement(field: HTMLTextAreaElement): HTMLElement|undefined {
  let focused = (field.getRootNode() as Document).activeElement ?? field.ownerDocument.activeElement;
  while (focused?.shadowRoot?.activeElement) focused = focused.shadowRoot.activeElement;
  return focused as HTMLElement | null ?? undefined;
}

export function selectionOf(field: HTMLTextAreaElement): Selection {
  return {start: field.selectionStart, end: field.selectionEnd};
}

/**
 * The splice by which the user has turned `before` into `after`. The texts alone cannot tell where a repeated character
 * was typed or deleted.
 *
 * @param selected The selection before the input, if it is known.
 * @param caret The end of the selection after the input.
 */
export function spliceOfInput(before: string, after: string, selected: Selection|undefined, caret: number): Splice {
  const growth = after.length - before.length;
  const endingAtCaret = (start: number) => ({start, end: caret - growth, text: after.slice(start, caret)});
  const fits = (splice: Splice) => {
    const {start, end} = splice;
    if (start < 0 || start > Math.min(end, caret) || end > before.length) return false;
    return !splitsPair(before, start) && !splitsPair(before, end) && applySplices(before, [splice]) === after;
  };
  const replaced = selected?.end === caret - growth ? [endingAtCaret(selected.start)] : [];
  return [...replaced, endingAtCaret(caret - Math.max(0, growth))].find(fits) ?? spliceBetween(before, after);
}

/**
 * Makes a field show `text`, and keeps its selection and its scroll position.
 * @param changes The known changes that lead there. They are checked, because a script can also set the field's value.
 * @param typed The spaces and signs that the user has just typed before the caret.
 */
export function showText(field: HTMLTextAreaElement, text: string, changes: readonly Splices[], typed = ""): void {
  const {value, selectionDirection, scrollTop, scrollLeft} = field;
  if (changes.length === 0 && value === text) return;
  let {start, end} = selectionOf(field);
  let typedStart = end - typed.length;
  for (const splices of changes.reduce(applySplices, value) === text ? changes : [findSplices(value, text)]) {
    // An insertion at either end of a selection stays outside it.
    const side = start < end ? "after" : "before";
    end = movePosition(end, splices, "before");
    start = Math.min(end, movePosition(start, splices, side));
    typedStart = Math.min(end, movePosition(typedStart, splices, "after"));
  }
  if (start === end) start = end += slipOfCaret(text, end, typed, end - typedStart);
  const splice = spliceBetween(value, text);
  if (value !== text) field.setRangeText(splice.text, splice.start, splice.end);
  if (field.selectionStart !== start || field.selectionEnd !== end || field.selectionDirection !== selectionDirection) {
    field.setSelectionRange(start, end, selectionDirection);
  }
  field.scrollTop = scrollTop;
  field.scrollLeft = scrollLeft;
}
