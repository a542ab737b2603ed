import {utf8Length} from "../../platform/utf8.js";
import {move} from "./moving.js";
import {Patch, soleTextStep, Step} from "./patch.js";

/** Where the copy's last edit of a text ended, in the shown value. See "Runs" in docs/internals/CopyProtocol.md. */
export class RunEnd {
  /** An insertion of nothing at that place. */
  private mark: Step|undefined;

  isContinuedBy(patch: Patch): boolean {
    const step = soleTextStep(patch);
    if (!step || step.path !== this.mark?.path) return false;
    return this.mark.at === step.at || this.mark.at === step.at + utf8Length(step.old);
  }

  noteEdit(patch: Patch): void {
    const step = soleTextStep(patch);
    this.mark = step && {path: step.path, at: step.at + utf8Length(step.new), old: "", new: "", continues: true};
  }

  /** Takes the steps by which an update has changed the shown value. */
  noteUpdate(patch: Patch): void {
    for (const step of patch) this.mark &&= move(this.mark, step)?.local;
  }
}
