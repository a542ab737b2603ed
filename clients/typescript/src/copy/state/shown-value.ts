// See "The value that a copy shows" in docs/internals/CopyProtocol.md.

import type {Maybe} from "../values/tree.js";
import {Holds} from "./holds.js";
import {movePatches} from "./moving.js";
import {applyPatch, Patch, tryPatch} from "./patch.js";
import type {PendingEdit, PendingEdits} from "./pending-edits.js";

/** What a copy would show with one more edit. */
export interface Showing {
  visible: Maybe;
  previewed: Maybe;
  /** The steps that lead to `visible`, unless the edit has collided. */
  steps?: Patch;
  preview?: Patch;
}

/** How the outcomes of edits change the shown value. */
export interface Withdrawal {
  /** Takes back the previews of rejected and marked edits. */
  undoing: Patch;
  /** The paths that edits without a preview have held until now. */
  released: readonly string[];
  /** Whether an edit has lost its preview in a collision. */
  hasCollided: boolean;
}

/** The confirmed value of a map, register or document, with its pending edits. */
export class ShownValue {
  /** The same as `previewed`, except at the paths that edits without a preview hold. */
  visible: Maybe;
  /** The confirmed value with the previews of the pending edits. */
  private previewed: Maybe;

  constructor(
      private readonly edits: PendingEdits, private readonly hasPreviews: boolean,
      private readonly diff: (before: Maybe, after: Maybe) => Patch) {}

  /** @param steps The edit's patch, moved to the shown value. It is undefined after a collision. */
  withEdit(began: Maybe, edited: Maybe, steps: Patch|undefined, paths: readonly string[]): Showing {
    const {visible, previewed} = this;
    const applied = visible === began ? {value: edited} : steps && tryPatch(visible, steps);
    if (!steps || !applied) return {visible: Holds.of(paths).overlay(visible, edited), previewed};
    const showing = {visible: applied.value, previewed, steps};
    if (!this.hasPreviews || this.edits.holds.overlaps(paths)) return showing;
    const next = previewed === visible ? applied : tryPatch(previewed, steps);
    return next ? {...showing, previewed: next.value, preview: steps} : showing;
  }

  show({visible, previewed}: Showing): void {
    this.visible = visible;
    this.previewed = previewed;
  }

  /** Adds a store's edits, each like a draft that was open while the shown value changed. */
  restore(confirmed: Maybe, start: Maybe, stored: readonly PendingEdit[], isTyped: (path: string) => boolean): void {
    this.show({visible: confirmed, previewed: confirmed});
    let edited = start;
    /** Leads from `edited` to the shown value, if that is known. It saves a comparison for each key of a run. */
    let missed: Patch|undefined;
    for (const each of stored) {
      const edit: PendingEdit&{preview?: Patch} = {...each};
      // The edits of a counter or a set form no chain of values, so the next edit must not find one.
      if (edit.operations) {
        this.edits.add(edit, undefined, undefined);
        continue;
      }
      const began = applyPatch(edited, edit.from);
      edited = applyPatch(began, edit.patch);
      const known = edit.from.length === 0 ? missed : undefined;
      missed = undefined;
      if (!edit.followsRejected) {
        const moved = movePatches(edit.patch, known ?? this.diff(began, this.visible));
        const showing = this.withEdit(began, edited, "local" in moved ? moved.local : undefined, edit.paths);
        this.show(showing);
        edit.preview = showing.preview;
        if ("isRemoval" in moved) edit.isContested ||= moved.isRemoval && isTyped(moved.path);
        if ("foreign" in moved && showing.steps) missed = moved.foreign;
      }
      this.edits.add(edit, began, edited);
    }
  }

  /**
   * Shows a new confirmed value of a document, and returns how the shown value changes.
   * @param foreign The update's foreign steps, moved past the previews.
   */
  showUpdate(confirmed: Maybe, foreign: Patch, {undoing, released, hasCollided}: Withdrawal): Patch {
    const {edits, visible} = this;
    const isPlain = undoing.length === 0 && released.length === 0 && edits.holds.isEmpty;
    const hasAllPreviews = undoing.length === 0 && !hasCollided;
    const applied = edits.all.length === 0 ? {value: confirmed} : hasAllPreviews && tryPatch(this.previewed, foreign);
    this.previewed = applied ? applied.value : edits.withPreviews(confirmed);
    this.visible = edits.holds.overlay(this.previewed, visible);
    if (isPlain && applied) return foreign;
    // Only the parts that were held need a comparison. All other steps stay exact.
    const held = Holds.of(released);
    const known = [...undoing, ...foreign].filter(({path}) => !held.overlaps([path]) && !edits.holds.overlaps([path]));
    const partly = tryPatch(visible, known);
    return partly ? [...known, ...this.diff(partly.value, this.visible)] : this.diff(visible, this.visible);
  }
}
