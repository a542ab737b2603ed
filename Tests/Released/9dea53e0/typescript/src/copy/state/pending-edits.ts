import type {AppliedOperation} from "../../generated/responses.js";
import type {Maybe} from "../values/tree.js";
import {Holds} from "./holds.js";
import {applyPatch, diff, Patch} from "./patch.js";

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
  paths: readonly string[];
  /** A marked edit does not hold its paths. */
  followsRejected: boolean;
}

export interface ReplayedEdit {
  edit: PendingEdit;
  began: Maybe;
  edited: Maybe;
}

/**
 * The edits without an outcome, oldest first. They form one chain of patches, so that only the values at its two ends
 * stay in memory.
 */
export class PendingEdits {
  readonly holds = new Holds();
  private readonly queue: PendingEdit[] = [];
  /** The value that the oldest edit's `from` starts at. */
  private start: Maybe;
  /** The newest edit's result. */
  private end: Maybe;

  get all(): readonly PendingEdit[] {
    return this.queue;
  }

  add(edit: Omit<PendingEdit, "from">, began: Maybe, edited: Maybe): void {
    const isFirst = this.queue.length === 0;
    if (isFirst) this.start = began;
    this.queue.push({...edit, from: isFirst ? [] : diff(this.end, began)});
    this.end = edited;
    if (!edit.followsRejected) this.holds.add(edit.paths);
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

  /** Removes the oldest edit if its number is at most `n`. */
  takeUpTo(n: number): ReplayedEdit|undefined {
    if ((this.queue[0]?.n ?? Infinity) > n) return undefined;
    const oldest = this.replay().next().value as ReplayedEdit;
    this.queue.shift();
    this.start = oldest.edited;
    if (!oldest.edit.followsRejected) this.holds.remove(oldest.edit.paths);
    return oldest;
  }

  /** Marks the patch edits that may build on a rejected edit. Returns the paths of the rejected and marked edits. */
  markFollowers(rejectedPaths: readonly string[]): string[] {
    const paths = [...rejectedPaths];
    const undone = Holds.of(paths);
    for (const edit of this.queue) {
      if (edit.form !== "patch" || edit.followsRejected || !undone.overlaps(edit.paths)) continue;
      this.holds.remove(edit.paths);
      edit.followsRejected = true;
      undone.add(edit.paths);
      for (const path of edit.paths) paths.push(path);
    }
    return paths;
  }
}
