import {EditRejectedError, extendMessage} from "../errors.js";

const MAX_OTHER_REJECTIONS = 100;

/** The rejections that no `flush` or `close` has thrown yet. The first one counts the others. */
export class UnreportedRejections {
  private first: EditRejectedError|undefined;

  add(error: EditRejectedError): void {
    const {first} = this;
    this.first ??= error;
    if (!first) return;
    first.otherCount++;
    if (first.others.length < MAX_OTHER_REJECTIONS) first.others = [...first.others, error];
  }

  /** Throws the first rejection, if there is one, and forgets all of them. */
  report(): void {
    const {first} = this;
    this.first = undefined;
    if (!first) return;
    if (first.otherCount > 0) extendMessage(first, ` (and ${first.otherCount} more)`);
    throw first;
  }
}
