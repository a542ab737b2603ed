// See "The value that a copy shows" in docs/internals/CopyProtocol.md.

import {Holds} from "./holds.js";
import {movePatch} from "./moving.js";
import {isListStep, isTextStep, ListStep, Patch, Step} from "./patch.js";
import type {PendingEdit} from "./pending-edits.js";

type IsTyped = (path: string) => boolean;

/**
 * Consecutive previews that hold the same paths. If they only insert into a list, each directly after the previous,
 * they move as one step.
 */
interface Stretch {
  paths: readonly string[];
  edits: PendingEdit[];
  /** All those insertions. It replaces the paths and indexes of the edits' own previews. */
  insertion: ListStep|undefined;
}

/**
 * The previews of the pending edits: their patches, moved so that each applies to the confirmed value with the earlier
 * previews. An update visits them only if it touches one of their paths.
 */
export class Previews {
  private stretches: Stretch[] = [];
  private readonly paths = new Holds();
  private readonly patches = new Map<PendingEdit, Patch>();

  /** @param onLoss Takes each edit that loses its preview. */
  constructor(private readonly onLoss: (edit: PendingEdit) => void) {}

  get count(): number {
    return this.patches.size;
  }

  has(edit: PendingEdit): boolean {
    return this.patches.has(edit);
  }

  /** Returns undefined unless the edit's preview has only text steps. */
  textStepsOf(edit: PendingEdit): Patch|undefined {
    const preview = this.patches.get(edit);
    return preview?.every(isTextStep) ? preview : undefined;
  }

  replaceTextSteps(edit: PendingEdit, steps: Patch): void {
    this.patches.set(edit, steps);
  }

  /** Leads from the confirmed value to the previewed one. */
  get steps(): Patch {
    return this.stretches.flatMap(
        ({edits, insertion}) =>
            insertion ? [{...insertion, new: [...insertion.new]}] : edits.flatMap(edit => this.storedPatch(edit)));
  }

  /** Takes the newest edit. */
  add(edit: PendingEdit, preview: Patch): void {
    const step = soleInsertion(preview);
    let stretch = this.stretches.at(-1);
    if (!stretch || !isContinuedBy(stretch, edit.paths, step)) {
      stretch = {
        paths: edit.paths,
        edits: [],
        insertion: step &&
            {
              ...step, new: []
            }
      };
      this.stretches.push(stretch);
      this.paths.add(edit.paths);
    }
    stretch.edits.push(edit);
    for (const item of step?.new ?? []) stretch.insertion?.new.push(item);
    this.patches.set(edit, preview);
  }

  /** Removes the previews of the edits whose numbers are at most `n`, and returns them. */
  takeUpTo(n: number): Map<PendingEdit, Patch> {
    const taken = new Map<PendingEdit, Patch>();
    let emptied = 0;
    for (const stretch of this.stretches) {
      const kept = stretch.edits.findIndex(edit => edit.n > n);
      if (kept !== 0) this.takeFirst(stretch, kept < 0 ? stretch.edits.length : kept, taken);
      if (kept >= 0) break;
      this.paths.remove(stretch.paths);
      emptied++;
    }
    this.stretches.splice(0, emptied);
    return taken;
  }

  /** Moves a foreign step and the previews past each other. Returns the step as it applies after the previews. */
  movePast(step: Step, isTyped: IsTyped): Step|undefined {
    if (!this.paths.overlaps([step.path])) return step;
    let foreign: Step|undefined = step;
    const lost = new Holds();
    for (const stretch of this.stretches) {
      if (lost.overlaps(stretch.paths)) {
        this.loseFrom(stretch, 0, lost);
        continue;
      }
      const {edits, insertion} = stretch;
      for (const [index, edit] of edits.entries()) {
        if (!foreign || (insertion && index > 0)) break;
        const moved: ReturnType<typeof movePatch> =
            movePatch(insertion ? [insertion] : this.storedPatch(edit), foreign);
        if ("isRemoval" in moved) {
          edit.isContested = moved.isRemoval && isTyped(moved.path);
          this.loseFrom(stretch, index, lost);
          break;
        }
        foreign = moved.foreign;
        if (insertion) {
          stretch.insertion = moved.local[0] as ListStep;
        } else {
          this.patches.set(edit, moved.local);
        }
      }
    }
    if (!lost.isEmpty) this.stretches = this.stretches.filter(({edits}) => edits.length > 0);
    return foreign;
  }

  /** Keeps the previews that pass a test, in order. An edit that loses its preview takes those that build on it. */
  sift(fits: (preview: Patch) => boolean): void {
    const lost = new Holds();
    for (const [edit, preview] of this.takeUpTo(Infinity)) {
      if (!lost.overlaps(edit.paths) && fits(preview)) {
        this.add(edit, preview);
      } else {
        lost.add(edit.paths);
        this.onLoss(edit);
      }
    }
  }

  /** Removes the previews of the marked edits, and returns them. */
  takeMarked(): Map<PendingEdit, Patch> {
    const taken = this.takeUpTo(Infinity);
    for (const [edit, preview] of taken) {
      if (edit.followsRejected) continue;
      taken.delete(edit);
      this.add(edit, preview);
    }
    return taken;
  }

  private storedPatch(edit: PendingEdit): Patch {
    return this.patches.get(edit) ?? [];
  }

  private takeFirst({edits, insertion}: Stretch, count: number, taken: Map<PendingEdit, Patch>): void {
    let items = 0;
    for (const edit of edits.splice(0, count)) {
      const preview = this.storedPatch(edit);
      const step = soleInsertion(preview);
      taken.set(edit, insertion && step ? [{...step, path: insertion.path, index: insertion.index + items}] : preview);
      items += step?.new.length ?? 0;
      this.patches.delete(edit);
    }
    if (!insertion) return;
    insertion.index += items;
    insertion.new.splice(0, items);
  }

  private loseFrom({edits, paths}: Stretch, index: number, lost: Holds): void {
    for (const edit of edits.splice(index)) {
      this.patches.delete(edit);
      this.onLoss(edit);
    }
    lost.add(paths);
    if (index === 0) this.paths.remove(paths);
  }
}

function soleInsertion([step, other]: Patch): ListStep|undefined {
  return step && !other && isListStep(step) && step.old.length === 0 ? step : undefined;
}

function isContinuedBy(stretch: Stretch, paths: readonly string[], step: ListStep|undefined): boolean {
  const {insertion} = stretch;
  if (paths.length !== stretch.paths.length || paths.some((path, index) => path !== stretch.paths[index])) return false;
  if (!insertion || !step) return !insertion && !step;
  return step.path === insertion.path && step.index === insertion.index + insertion.new.length;
}
