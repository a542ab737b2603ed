import type {Splices} from "../values/splices.js";
import {invert, moveChanges} from "./text-changes.js";

const MAX_ENTRIES = 200;

export type Direction = "undo"|"redo";

/**
 * Undoes the user's own input, and keeps the changes of others. A browser's own history is lost or wrong once a script
 * has changed the field.
 */
export class UndoHistory {
  /** The last entry applies to the current text, and each earlier one to the result of the next. */
  private readonly stacks: Record<Direction, Splices[]> = {undo: [], redo: []};
  /** The kind of input that can extend the newest entry. */
  private extendedBy: string|undefined;

  /** Adjacent inputs of the same `kind` are undone together. */
  noteInput(before: string, splices: Splices, kind: string|undefined): void {
    const {undo} = this.stacks;
    const inverse = invert(before, splices);
    const joined = kind !== undefined && kind === this.extendedBy ? join(inverse, undo.at(-1) ?? []) : undefined;
    if (joined) undo.pop();
    if (undo.push(joined ?? inverse) > MAX_ENTRIES) undo.shift();
    this.stacks.redo = [];
    this.extendedBy = kind;
  }

  noteForeign(splices: Splices): void {
    for (const direction of ["undo", "redo"] as const) {
      let foreign = splices;
      const moved = this.stacks[direction].reverse().map(entry => {
        [entry, foreign] = moveChanges(entry, foreign);
        return entry;
      });
      this.stacks[direction] = moved.reverse().filter(entry => entry.length > 0);
    }
  }

  /** The change of the current text that an undo or a redo makes. */
  peek(direction: Direction): Splices|undefined {
    return this.stacks[direction].at(-1);
  }

  /** Call it once that change has been applied to `before`. */
  noteApplied(direction: Direction, before: string): void {
    const entry = this.stacks[direction].pop();
    if (entry) this.stacks[direction === "undo" ? "redo" : "undo"].push(invert(before, entry));
    this.extendedBy = undefined;
  }
}

/** One entry that has the effect of `newer` and then `older`, if both undo adjacent typing or adjacent deleting. */
function join([newer, ...moreNewer]: Splices, [older, ...moreOlder]: Splices): Splices|undefined {
  if (!newer || !older || moreNewer.length + moreOlder.length > 0) return undefined;
  if (newer.start === older.end) return [{start: older.start, end: newer.end, text: older.text + newer.text}];
  if (older.start !== newer.start + newer.text.length) return undefined;
  return [{start: newer.start, end: newer.end + older.end - older.start, text: newer.text + older.text}];
}
