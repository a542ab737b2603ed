import {after} from "../../abort.js";
import type {EditRejectedError} from "../../errors.js";
import type {CopySession} from "../session.js";
import type {Correction} from "../state/copy-state.js";
import {editText} from "../text-edits.js";
import {applySplices, Splices} from "../values/splices.js";
import {compareTexts} from "../values/text-diff.js";
import {textAt} from "../values/texts.js";
import type {Maybe} from "../values/tree.js";
import {moveChanges} from "./text-changes.js";

/** Another change can make a refused text valid. The wait keeps a stream of changes from causing one of rejections. */
const RETRY_AFTER_MS = 1000;

/** A text that the schema has refused, with all that the user has typed since. */
interface KeptText {
  text: string;
  /** The copy's text that `text` is a change of. */
  base: string;
  refusal: EditRejectedError;
  /** The edits up to this number were made before the refusal arrived. The hub still decides each of them. */
  lastFollower: number;
  /** A "blended" text overlaps another author's change, so it waits until the user edits it again. */
  saving: "tried"|"due"|"blended";
  /** Whether the hub has accepted a later version of the text. */
  hasPassed: boolean;
}

/**
 * Passes the input of one field to a copy. The copy undoes an edit that the schema refuses, but a user often passes
 * through an invalid text, such as an empty one. So this keeps that text, and tries it again with the further input.
 */
export class FieldInput {
  /** The numbers of the field's pending edits, oldest first. */
  private readonly pending = new Set<number>();
  private kept: KeptText|undefined;
  /** The IDs under which a store has the refused versions of the kept text. */
  private storedRefusals: string[] = [];
  /** The number of the last edit that has tried a kept text. */
  private lastAttempt = 0;
  private lastConfirmed: Maybe;
  private cancelRetry: (() => void)|undefined;

  /** @param onRefusal Gets the reason why the text is not saved, or undefined. It is unset once the field is unbound. */
  constructor(
      private readonly session: CopySession, private readonly path: string,
      private onRefusal: ((refusal: EditRejectedError|undefined) => void)|undefined) {
    session.inputs.add(this);
  }

  get refusal(): EditRejectedError|undefined {
    return this.kept?.refusal;
  }

  /** Whether input that was kept is still on its way. Its edit can be newer than a flush that must wait for it. */
  get isSaving(): boolean {
    return !this.session.state.isDecided(Math.max(this.lastAttempt, this.kept?.lastFollower ?? 0));
  }

  /** The text that the field must show. Returns undefined if the path has another kind of value. */
  currentText(): string|undefined {
    const {shownOrAbsent} = this.session.state;
    this.rebase(shownOrAbsent);
    return this.kept?.text ?? textAt(shownOrAbsent, this.path);
  }

  /** Applies splices to the current text. If it throws, nothing changes. */
  edit(splices: Splices): void {
    const {kept} = this;
    if (!kept) return this.submit(splices);
    this.session.throwUnlessEditable();
    const previous = {...kept};
    kept.text = applySplices(kept.text, splices);
    kept.saving = "due";
    try {
      this.saveIfDue();
    } catch (error) {
      Object.assign(kept, previous);
      throw error;
    }
  }

  /**
   * Takes an update before the field shows it. Returns the numbers of the rejected edits whose text it keeps.
   * @param rejections By the edits' numbers.
   */
  noteUpdate(corrections: readonly Correction[], rejections: ReadonlyMap<number, EditRejectedError>): number[] {
    const {state} = this.session;
    const own = [...rejections].filter(([n]) => this.pending.has(n));
    const refusal = own.find(([, error]) => error.code === "schema_violation")?.[1];
    const lastFollower = this.kept?.lastFollower ?? 0;
    for (const n of this.pending) {
      if (!state.isDecided(n)) break;
      this.pending.delete(n);
      if (this.kept && n > lastFollower && !rejections.has(n)) this.kept.hasPassed = true;
    }
    for (const {lastEdit, isUndo, before, after} of corrections) {
      if (isUndo ? !refusal : lastEdit > lastFollower) continue;
      this.rebase(before);
      if (isUndo && refusal) this.keep(before, refusal);
      if (this.kept) this.kept.base = textAt(after, this.path) ?? "";
    }
    const taken = own.map(([n]) => n).filter(n => this.kept && (n <= lastFollower || this.kept.refusal === refusal));
    const stored = this.session.refusedEdits.at(-1);
    if (stored && taken.length > 0 && taken.length === rejections.size) this.storedRefusals.push(stored.id);
    return taken;
  }

  /** Saves the kept text if that is due, and reports its state. Call it once the field shows an update or an input. */
  proceed(): void {
    const {session} = this;
    try {
      this.rebase(session.state.shownOrAbsent);
      if (session.acceptsEdits) this.saveIfDue();
    } catch (error) {
      session.warn(`the input at "${this.path}" is not saved: ${String(error)}`);
    }
    const {kept} = this;
    const isIdle = this.pending.size === 0 && session.state.isDecided(kept?.lastFollower ?? 0);
    if (kept && kept.text === kept.base && (isIdle || kept.hasPassed)) {
      this.kept = undefined;
      for (const id of this.storedRefusals.splice(0)) session.acceptsEdits && session.discardRefused(id);
    }
    this.scheduleRetry();
    if (this.onRefusal) return this.onRefusal(this.refusal);
    if (isIdle) session.dropInput(this);
  }

  /** Tries the kept text again. */
  retry(): void {
    if (this.kept?.saving === "tried") this.kept.saving = "due";
    this.proceed();
  }

  /** The input that is on its way is still saved. */
  unbind(): void {
    this.onRefusal = undefined;
    this.proceed();
  }

  private keep(shown: Maybe, refusal: EditRejectedError): void {
    const base = textAt(shown, this.path);
    if (base === undefined) return;
    const {text = base, saving = "tried"}: Partial<KeptText> = this.kept ?? {};
    const {newest, confirmed} = this.session.state;
    this.kept = {text, base, refusal, lastFollower: newest, saving, hasPassed: false};
    if (saving === "tried" && this.pending.size > 0) this.kept.saving = "due";
    this.lastConfirmed = confirmed;
  }

  /** Adds the changes of other authors to the kept text. */
  private rebase(shown: Maybe): void {
    const {kept} = this;
    if (!kept) return;
    const base = textAt(shown, this.path);
    if (base === undefined) this.kept = undefined;
    if (base === undefined || base === kept.base) return;
    const own = compareTexts(kept.base, kept.text, true);
    const foreign = compareTexts(kept.base, base, true);
    if (own.some(({start, end}) => foreign.some(other => start <= other.end && other.start <= end))) {
      kept.saving = "blended";
    }
    // Both authors may have made the same change.
    if (kept.text !== base) kept.text = applySplices(base, moveChanges(own, foreign)[0]);
    kept.base = base;
  }

  private saveIfDue(): void {
    const {kept, session: {state, outbox}} = this;
    if (kept?.saving !== "due" || !state.isDecided(kept.lastFollower)) return;
    // One attempt at a time has no followers. Without a connection, the input must still reach the copy's store.
    if (this.pending.size > 0 && outbox.isOpen) return;
    const {base, text} = kept;
    kept.saving = "tried";
    kept.base = text;
    state.endRun();
    try {
      this.submit(compareTexts(base, text, true));
    } catch (error) {
      kept.base = base;
      throw error;
    }
    this.lastAttempt = state.newest;
  }

  private submit(splices: Splices): void {
    // A subscriber of the copy can make further edits before the call returns.
    const n = this.session.state.newest + 1;
    if (editText(this.session, this.path, splices).status === "pending") this.pending.add(n);
  }

  private scheduleRetry(): void {
    const {confirmed} = this.session.state;
    const isWanted = this.kept !== undefined && this.onRefusal !== undefined;
    if (isWanted && confirmed === this.lastConfirmed) return;
    this.lastConfirmed = isWanted ? confirmed : undefined;
    this.cancelRetry?.();
    this.cancelRetry = isWanted ? after(RETRY_AFTER_MS, () => this.retry()) : undefined;
  }
}
