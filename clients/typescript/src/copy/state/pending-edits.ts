import type {AppliedOperation} from "../../generated/responses.js";
import type {Maybe} from "../values/tree.js";
import {Holds} from "./holds.js";
import type {EditRules} from "./messages.js";
import {movePatch} from "./moving.js";
import {applyPatch, diff, Patch, Step, tryPatch} from "./patch.js";

export interface PendingEdit {
  n: number;
  form: "operations"|"patch";
  /** The copy's cursor when the draft began. */
  base: string|undefined;
  /** By a monotonic clock, in milliseconds. */
  madeAt: number;
  /** Only for a counter or a set, which has no patches. Other operations follow from the edit's two values. */
  operations?: AppliedOperation[];
  /** Leads from the previous edit's result to the value that the draft began with. */
  from: Patch;
  patch: Patch;
  /** The patch, moved so that it applies to the confirmed value with the earlier previews. */
  preview?: Patch;
  paths: readonly string[];
  /** A marked edit does not hold its paths. */
  followsRejected: boolean;
  rules?: EditRules;
  continuesRun?: boolean;
  /** The preview has collided with a removal, in a typed text. */
  isContested?: boolean;
}

export interface ReplayedEdit {
  edit: PendingEdit;
  began: Maybe;
  edited: Maybe;
}

type IsTyped = (path: string) => boolean;

/**
 * The edits without an outcome, oldest first. They form one chain of patches, so that only the values at its two ends
 * stay in memory.
 */
export class PendingEdits {
  /** The paths of the edits that have no preview, and are not marked. */
  readonly holds = new Holds();
  private readonly queue: PendingEdit[] = [];
  /** The value that the oldest edit's `from` starts at. */
  private start: Maybe;
  /** The newest edit's result. */
  private end: Maybe;

  get all(): readonly PendingEdit[] {
    return this.queue;
  }

  add(edit: Omit<PendingEdit, "from">&{from?: Patch}, began: Maybe, edited: Maybe, isTyped?: IsTyped): void {
    const isFirst = this.queue.length === 0;
    if (isFirst) this.start = began;
    this.queue.push({...edit, from: isFirst ? [] : edit.from ?? diff(this.end, began, isTyped)});
    this.end = edited;
    if (!edit.followsRejected && !edit.preview) this.holds.add(edit.paths);
  }

  /** Rebuilds the two values of each edit. */
  * replay(): Generator<ReplayedEdit, void> {
    let value = this.start;
    for (const edit of this.queue) {
      const began = applyPatch(value, edit.from);
      value = applyPatch(began, edit.patch);
      yield {edit, began, edited: value};
    }
  }

  /** The value that the oldest edit's draft began with. */
  get oldestBegan(): Maybe {
    return applyPatch(this.start, this.queue[0]?.from ?? []);
  }

  /** Removes the edits whose numbers are at most `n`. */
  takeUpTo(n: number): PendingEdit[] {
    const kept = this.queue.findIndex(edit => edit.n > n);
    const taken = this.queue.splice(0, kept < 0 ? this.queue.length : kept);
    if (kept > 0) this.start = applyPatch(this.start, taken.flatMap(edit => [...edit.from, ...edit.patch]));
    if (kept < 0) {
      this.start = undefined;
      this.end = undefined;
    }
    for (const edit of taken) this.release(edit);
    return taken;
  }

  /** Marks the patch edits that may build on a rejected edit. Returns them as they were before. */
  markFollowers(paths: readonly string[]): PendingEdit[] {
    const marked = [];
    const undone = Holds.of(paths);
    for (const edit of this.queue) {
      if (edit.form !== "patch" || edit.followsRejected || !undone.overlaps(edit.paths)) continue;
      marked.push({...edit});
      this.release(edit);
      edit.followsRejected = true;
      edit.preview = undefined;
      undone.add(edit.paths);
    }
    return marked;
  }

  /** Moves a foreign step and the previews past each other. Returns the step as it applies after the previews. */
  movePast(step: Step, isTyped: IsTyped): Step|undefined {
    let foreign: Step|undefined = step;
    this.siftPreviews((edit, preview) => {
      if (!foreign) return preview;
      const moved = movePatch(preview, foreign);
      if ("isRemoval" in moved) {
        edit.isContested = moved.isRemoval && isTyped(moved.path);
        return undefined;
      }
      foreign = moved.foreign;
      return moved.local;
    });
    return foreign;
  }

  /** Applies the previews. An edit loses a preview that does not fit. */
  withPreviews(confirmed: Maybe): Maybe {
    const whole = tryPatch(confirmed, this.queue.flatMap(edit => edit.preview ?? []));
    if (whole) return whole.value;
    let value = confirmed;
    this.siftPreviews((_, preview) => {
      const applied = tryPatch(value, preview);
      if (applied) value = applied.value;
      return applied && preview;
    });
    return value;
  }

  /** Replaces each preview in order. An edit that loses its preview takes those of the edits that build on it. */
  private siftPreviews(replace: (edit: PendingEdit, preview: Patch) => Patch | undefined): void {
    const lost = new Holds();
    for (const edit of this.queue) {
      if (!edit.preview) continue;
      edit.preview = lost.overlaps(edit.paths) ? undefined : replace(edit, edit.preview);
      if (edit.preview) continue;
      lost.add(edit.paths);
      this.holds.add(edit.paths);
    }
  }

  private release(edit: PendingEdit): void {
    if (!edit.followsRejected && !edit.preview) this.holds.remove(edit.paths);
  }
}
