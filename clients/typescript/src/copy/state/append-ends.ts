import {markAfter, moveMark} from "./moving.js";
import type {Patch, Step, TextStep} from "./patch.js";

const MAX_TEXTS = 64;
/** After a longer pause, an append goes to the end of the text. */
const MAX_PAUSE_MS = 10_000;

/** Where the copy's appends ended, in the shown value. See "Appending" in docs/internals/CopyProtocol.md. */
export class AppendEnds {
  /** Oldest first. */
  private ends: Array<{mark: Step, madeAt: number}> = [];

  /** The offset at which an append continues the previous one. */
  offsetIn(path: string, now: number): number|undefined {
    return this.ends.find(({mark, madeAt}) => mark.path === path && now - madeAt <= MAX_PAUSE_MS)?.mark.at;
  }

  forget(path: string): void {
    this.ends = this.ends.filter(({mark}) => mark.path !== path);
  }

  noteAppend(step: TextStep, madeAt: number): void {
    this.forget(step.path);
    if (this.ends.push({mark: markAfter(step), madeAt}) > MAX_TEXTS) this.ends.shift();
  }

  /** Takes the steps by which the copy itself has changed the shown value. */
  noteEdit(patch: Patch): void {
    for (const step of patch) {
      this.forget(step.path);
      this.noteUpdate([step]);
    }
  }

  noteUpdate(patch: Patch): void {
    this.ends = this.ends.flatMap(end => {
      const mark = moveMark(end.mark, patch);
      return mark ? [{...end, mark}] : [];
    });
  }
}
