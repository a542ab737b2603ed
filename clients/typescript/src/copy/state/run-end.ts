import {utf8Length} from "../../platform/utf8.js";
import {markAfter, moveMark, movePatches} from "./moving.js";
import {Patch, soleTextStep, Step} from "./patch.js";
import type {PendingEdits} from "./pending-edits.js";

export interface PlacedEdit {
  patch: Patch;
  /** The patch as it applies to the shown value. It is undefined after a collision. */
  moved: Patch|undefined;
  continuesRun: boolean;
}

/** Where the copy's last edit of a text ended, in the shown value. See "Runs" in docs/internals/CopyProtocol.md. */
export class RunEnd {
  private mark: Step|undefined;

  get offset(): number|undefined {
    return this.mark?.at;
  }

  /**
   * Marks a new edit's step if it continues the run.
   * @param missed What has changed while the draft was open.
   * @param continues Given for an append, which has its own end.
   */
  place(found: Patch, missed: Patch, isTyped: (path: string) => boolean, continues?: boolean): PlacedEdit {
    const toShown = (patch: Patch) => {
      const result = movePatches(patch, missed);
      return "local" in result ? result.local : undefined;
    };
    const moved = toShown(found);
    const isAtEnd = this.isContinuedBy(moved ?? []);
    const continuesRun = continues ?? isAtEnd;
    const step = soleTextStep(found);
    if (!step || !continuesRun || !isTyped(step.path)) return {patch: found, moved, continuesRun};
    const continuing = {...step, continues: true};
    const previewed = isAtEnd && this.mark?.contested ? {...continuing, contested: true} : continuing;
    return {patch: [continuing], moved: toShown([previewed]), continuesRun};
  }

  /** Passes the mark of a shared removal along its run. See "Shared removals" in docs/internals/CopyProtocol.md. */
  passContest(accepted: Patch|undefined, {all: [next], previews}: PendingEdits): void {
    const removal = soleTextStep(accepted);
    if (!removal?.contested || removal.new !== "") return;
    const step = soleTextStep(next && previews.textStepsOf(next));
    if (next && step?.continues) previews.replaceTextSteps(next, [{...step, contested: true}]);
    if (!next) this.mark &&= {...this.mark, contested: true};
  }

  private isContinuedBy(patch: Patch): boolean {
    const step = soleTextStep(patch);
    if (!step || step.path !== this.mark?.path) return false;
    return this.mark.at === step.at || this.mark.at === step.at + utf8Length(step.old);
  }

  noteEdit(patch: Patch): void {
    const step = soleTextStep(patch);
    this.mark = step && markAfter(step);
  }

  /** Takes the steps by which an update has changed the shown value. */
  noteUpdate(patch: Patch): void {
    this.mark &&= moveMark(this.mark, patch);
  }
}
