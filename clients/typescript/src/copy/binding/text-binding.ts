import {after} from "../../abort.js";
import type {EditRejectedError} from "../../errors.js";
import type {CopySession} from "../session.js";
import {isTextStep, Patch, PatchMismatch, spliceOf} from "../state/patch.js";
import {applySplices, Splices} from "../values/splices.js";
import {checkPointer} from "../values/texts.js";
import {BindOptions, checkField, focusedElement, Selection, selectionOf, showText, spliceOfInput, TextField} from "./field.js";
import {FieldInput} from "./field-input.js";
import {LineEnds} from "./line-ends.js";
import {findSplices, invert, moveChanges, movePosition, refine} from "./text-changes.js";
import {Direction, UndoHistory} from "./undo-history.js";

const HIDDEN_FRAME_MS = 250;
const MAX_UNSHOWN_CHANGES = 1000;
/** Adjacent inputs of one of these types are undone together. */
const GROUPED_INPUTS = ["insertText", "deleteContentBackward", "deleteContentForward"];
const HISTORY_INPUTS = new Map<string, Direction>([["historyUndo", "undo"], ["historyRedo", "redo"]]);
const MAX_TYPED_SIGNS = 64;
const NOTHING_TYPED = {
  signs: "",
  caret: 0
};

const bindings = new WeakMap<TextField, TextBinding>();

/** Keeps one field and one text of a copy equal. Its splices count in the field's value, which has no CR. */
export class TextBinding {
  private readonly field: HTMLTextAreaElement;
  private readonly lineEnds: LineEnds;
  private readonly input: FieldInput;
  private readonly history = new UndoHistory();
  private readonly listening = new AbortController();
  /** The input's current text, and the same text as a field shows it. */
  private stored = "";
  private text = "";
  /** The field's value before the user's current input. */
  private displayed = "";
  /** Leads from `displayed` to `text`. Changes wait for the next frame, or for the end of an IME composition. */
  private unshown: Splices[] = [];
  /** The spaces and signs at the end of the user's latest typing, and the caret after them in `displayed`. */
  private typed = NOTHING_TYPED;
  private cancelRender: (() => void)|undefined;
  private isComposing = false;
  private selectedBeforeInput: Selection|undefined;
  /** The element in which the user has asked for an undo that the browser applies to this field. */
  private undoOrigin: HTMLElement|undefined;
  /** Set while the binding edits the copy. It takes the place of finding out what has changed. */
  private onOwnEdit: (() => void)|undefined;
  /** Set while the binding, and not the page, has made the field read-only. */
  private isLocked = false;
  /** Why the field's text is not saved, as last reported. */
  private refusalDetail: string|undefined;

  constructor(
      private readonly session: CopySession, field: TextField, private readonly path: string,
      private readonly options: BindOptions) {
    this.field = checkField(field);
    checkPointer(path);
    session.throwUnlessReadable();
    // A closed copy keeps its field read-only until now, so that nobody types a text that no copy saves.
    const previous = bindings.get(field);
    if (previous?.session.isActive) throw new TypeError("the field is already bound; unbind it first");
    previous?.unbind();
    bindings.set(field, this);
    this.lineEnds = new LineEnds(field.type === "textarea");
    this.input = new FieldInput(session, path, refusal => this.showRefusal(refusal));
    this.listen();
    session.views.add(this.follow);
    this.follow(undefined);
  }

  unbind(): void {
    if (this.listening.signal.aborted) return;
    if (this.isComposing) this.endComposition();
    this.render();
    this.listening.abort();
    this.session.views.delete(this.follow);
    this.input.unbind();
    this.showRefusal(undefined);
    this.lock(false);
    bindings.delete(this.field);
  }

  private listen(): void {
    const {field} = this;
    const options = {signal: this.listening.signal};
    field.addEventListener("beforeinput", event => this.prepareInput(event), options);
    field.addEventListener("input", event => this.finishInput(event as InputEvent), options);
    field.addEventListener("compositionstart", () => this.beginComposition(), options);
    field.addEventListener("compositionend", () => this.endComposition(), options);
    // A browser does not always report the end of a composition that a script or a click has cut short.
    field.addEventListener("blur", () => this.isComposing && this.endComposition(), options);
    // Without a history of its own, a browser sends no input event for these keys.
    field.addEventListener("keydown", event => this.travel(directionOfKey(event), event), options);
  }

  /** Takes a change of the copy. */
  private readonly follow = (steps: Patch|undefined, source: "hub"|"program" = "program"): void => {
    const {stored, text, onOwnEdit} = this;
    const current = this.input.currentText();
    this.lock(current === undefined || !this.session.acceptsEdits);
    this.stored = current ?? "";
    if (this.stored !== stored) this.text = this.lineEnds.shown(this.stored);
    this.onOwnEdit = undefined;
    if (onOwnEdit) {
      onOwnEdit();
    } else if (this.text !== text || steps?.some(step => step.path === this.path)) {
      for (const splices of this.changesOf(steps ?? [], stored, text) ?? [findSplices(text, this.text)]) {
        this.history.noteForeign(splices);
        this.unshown.push(splices);
      }
      // The program's own steps are exact.
      if (source === "program") this.typed = NOTHING_TYPED;
      if (this.unshown.length > MAX_UNSHOWN_CHANGES) this.render();
      // A composition keeps the field from rendering.
      if (this.unshown.length > MAX_UNSHOWN_CHANGES) this.unshown = [findSplices(this.displayed, this.text)];
    }
    // Each change of the field costs a layout. One for each token of a stream could leave no time for typing.
    if (source === "program") return this.render();
    if (this.unshown.length > 0) this.cancelRender ??= beforeNextFrame(() => this.render());
  };

  /** Returns undefined unless the text steps at the path lead from the given texts to the current one. */
  private changesOf(steps: Patch, stored: string, text: string): Splices[]|undefined {
    const changes = [];
    try {
      for (const step of steps) {
        if (step.path !== this.path || !isTextStep(step)) continue;
        const splice = spliceOf(stored, step);
        const splices = refine(text, this.lineEnds.shownSplice(stored, splice));
        changes.push(splices);
        stored = applySplices(stored, [splice]);
        text = applySplices(text, splices);
      }
    } catch (error) {
      if (!(error instanceof PatchMismatch)) throw error;
    }
    return text === this.text ? changes : undefined;
  }

  private render(): void {
    this.cancelRender?.();
    this.cancelRender = undefined;
    if (this.isComposing) return;
    const {field, typed} = this;
    const signs = field.selectionStart === typed.caret ? typed.signs : "";
    showText(field, this.text, this.unshown, signs);
    this.typed = this.text.endsWith(signs, field.selectionEnd) ? {signs, caret: field.selectionEnd} : NOTHING_TYPED;
    this.displayed = this.text;
    this.unshown = [];
  }

  private lock(isLocked: boolean): void {
    if (isLocked === this.isLocked || (isLocked && this.field.readOnly)) return;
    this.isLocked = isLocked;
    this.field.readOnly = isLocked;
  }

  private showRefusal(refusal: EditRejectedError|undefined): void {
    const {field, refusalDetail, session, path} = this;
    if (refusal?.detail === refusalDetail) return;
    this.refusalDetail = refusal?.detail;
    // The page's own message stays. A read-only field hides its message.
    const isOwn = !field.validity.customError || ["", refusalDetail].includes(field.validationMessage);
    if (isOwn) field.setCustomValidity(refusal?.detail ?? "");
    session.publishStatus();
    const {onError = error => session.warn(`the input at "${path}" is not saved: ${String(error)}`)} = this.options;
    // An error of the callback must not interrupt the copy's update.
    if (refusal) queueMicrotask(() => onError(refusal));
  }

  private prepareInput(event: InputEvent): void {
    const direction = HISTORY_INPUTS.get(event.inputType);
    const focused = focusedElement(this.field);
    if (direction && focused === this.field) return this.travel(direction, event);
    this.undoOrigin = direction && focused;
    if (!this.isComposing) this.noteSelection();
  }

  private finishInput({inputType}: InputEvent): void {
    if (this.isComposing) return;
    if (HISTORY_INPUTS.has(inputType)) return this.revertBrowserUndo();
    this.takeInput(inputType);
  }

  /**
   * A browser has one history for the whole page, so an undo in another input can reach this field's entries.
   * Cancelling it would leave the entry in the way of the older ones. So the browser applies it, and this reverts it.
   */
  private revertBrowserUndo(): void {
    const {field, selectedBeforeInput: selected} = this;
    showText(field, this.displayed, []);
    if (selected) field.setSelectionRange(selected.start, selected.end);
    // The browser has moved the focus here, where the next undo would change the shared text.
    if (this.undoOrigin) field.blur();
    this.undoOrigin?.focus();
    this.undoOrigin = undefined;
    this.selectedBeforeInput = undefined;
  }

  private noteSelection(): void {
    // A form's reset changes the value without an input event.
    if (this.field.value !== this.displayed) this.render();
    this.selectedBeforeInput = selectionOf(this.field);
  }

  private beginComposition(): void {
    if (this.isComposing) return;
    this.noteSelection();
    this.isComposing = true;
  }

  private endComposition(): void {
    this.isComposing = false;
    this.takeInput("insertText");
  }

  private takeInput(inputType: string): void {
    const {displayed, selectedBeforeInput, field: {value, selectionEnd}} = this;
    this.selectedBeforeInput = undefined;
    if (value === displayed) return this.render();
    const input = spliceOfInput(displayed, value, selectedBeforeInput, selectionEnd);
    const run = (input.start === this.typed.caret ? this.typed.signs : "") + input.text;
    this.typed = NOTHING_TYPED;
    let splices: Splices = [input];
    this.unshown = this.unshown.map(foreign => {
      [splices, foreign] = moveChanges(splices, foreign);
      return foreign;
    });
    const {text} = this;
    const kind = GROUPED_INPUTS.includes(inputType) ? inputType : undefined;
    const undoInField = () => this.unshown.push(invert(text, splices));
    const noteInput = () => {
      this.history.noteInput(text, splices, kind);
      this.typed = {signs: run.slice(-MAX_TYPED_SIGNS).replace(/^[^]*[A-Za-z0-9]/, ""), caret: selectionEnd};
    };
    this.edit(splices, noteInput, undoInField);
  }

  /** Undoes or redoes the user's input. */
  private travel(direction: Direction|undefined, event: Event): void {
    if (!direction || this.isComposing || event.defaultPrevented) return;
    event.preventDefault();
    this.render();
    const {field, text} = this;
    const splices = this.history.peek(direction);
    const last = splices?.at(-1);
    if (!splices || !last || field.readOnly) return;
    this.edit(splices, () => {
      this.typed = NOTHING_TYPED;
      this.history.noteApplied(direction, text);
      this.render();
      const caret = movePosition(last.end, splices, "after");
      field.setSelectionRange(caret, caret);
    });
  }

  /** Applies splices of `text` to the copy. `onApplied` runs before the copy's subscribers, which may edit again. */
  private edit(splices: Splices, onApplied: () => void, onRefused?: () => void): void {
    const {session, path, stored, text} = this;
    const {onError = error => session.warn(`the input at "${path}" was undone: ${String(error)}`)} = this.options;
    // The copy records the rest of a refused run without showing it.
    const onRecorded = () => this.text === text && applySplices(text, splices) !== text ? onRefused?.() : onApplied();
    this.onOwnEdit = onRecorded;
    try {
      this.input.edit(splices.map(splice => this.lineEnds.storedSplice(stored, splice)));
    } catch (error) {
      this.onOwnEdit = undefined;
      onRefused?.();
      this.render();
      return onError(error);
    }
    // The copy does not report an edit that changes nothing.
    if (this.onOwnEdit === onRecorded) this.follow([]);
    this.input.proceed();
  }
}

/** A hidden page has no frames. Returns a function that cancels the call. */
function beforeNextFrame(callback: () => void): () => void {
  const frame = requestAnimationFrame(callback);
  const cancelTimer = after(HIDDEN_FRAME_MS, callback);
  return () => {
    cancelAnimationFrame(frame);
    cancelTimer();
  };
}

function directionOfKey({key, code, ctrlKey, metaKey, altKey, shiftKey}: KeyboardEvent): Direction|undefined {
  // On Apple's systems, Control-Y pastes.
  const isApple = /Mac|iPhone|iPad/.test(navigator.userAgent);
  if (altKey || !(isApple ? metaKey : ctrlKey)) return undefined;
  // A layout without Latin letters has its shortcuts at the places of the US layout.
  const letter = (/^[ -~]$/.test(key) ? key : code.replace("Key", "")).toLowerCase();
  if (letter === "z") return shiftKey ? "redo" : "undo";
  return letter === "y" && !isApple && !shiftKey ? "redo" : undefined;
}
