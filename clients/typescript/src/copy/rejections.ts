// Decides which `flush` throws a rejected edit, so that several callers can share one copy.
//
// JavaScript does not say which async function is running, so only a worker's handlers have an identity. Among all
// other callers, an edit belongs to the next `flush` that is called.

import {EditRejectedError, extendMessage} from "../errors.js";
import {isRunning, RunningHandler} from "../running-handlers.js";

const MAX_OTHER_REJECTIONS = 100;

/** The handler that has made an edit or called `flush`. It is undefined outside handlers. */
type Caller = RunningHandler|undefined;

/** Rejections that will be thrown together, as one error that counts the others. */
class Rejections {
  private errors: EditRejectedError[] = [];
  private count = 0;

  add(errors: readonly EditRejectedError[], count: number = errors.length): void {
    this.errors.push(...errors.slice(0, MAX_OTHER_REJECTIONS + 1 - this.errors.length));
    this.count += count;
  }

  moveTo(other: Rejections): void {
    other.add(this.errors, this.count);
    this.errors = [];
    this.count = 0;
  }

  throwFirst(): void {
    const [first, ...others] = this.errors;
    if (!first) return;
    first.others = others;
    first.otherCount = this.count - 1;
    if (first.otherCount > 0) extendMessage(first, ` (and ${first.otherCount} more)`);
    throw first;
  }
}

interface WaitingFlush {
  caller: Caller;
  /** The copy's newest edit when the flush began. */
  newest: number;
  rejections: Rejections;
}

/** The rejections that no `flush` or `close` has thrown yet. */
export class UnreportedRejections {
  /** The handlers that have made the pending edits, by the edits' numbers. Oldest first. */
  private readonly authors = new Map<number, RunningHandler>();
  /** Oldest first. */
  private readonly flushes = new Set<WaitingFlush>();
  /** The rejections that wait for their author's next flush. */
  private readonly byAuthor = new Map<Caller, Rejections>();
  /** The rejections of handlers that have ended. Any flush throws them. */
  private readonly abandoned = new Rejections();

  noteEdit(n: number, author: Caller): void {
    if (author) this.authors.set(n, author);
  }

  /** Forgets the authors of the edits that have an outcome. */
  forgetBefore(oldestPending: number): void {
    for (const n of this.authors.keys()) {
      if (n >= oldestPending) break;
      this.authors.delete(n);
    }
  }

  add(n: number, error: EditRejectedError): void {
    const author = this.authors.get(n);
    const flush = [...this.flushes].find(({caller, newest}) => caller === author && n <= newest);
    (flush?.rejections ?? this.keptFor(author)).add([error]);
    this.releaseAbandoned();
  }

  /** Runs a flush of the edits up to `newest`. Then throws the caller's rejections, followed by the abandoned ones. */
  async reportAfter(caller: Caller, newest: number, catchUp: () => Promise<void>): Promise<void> {
    const flush = {caller, newest, rejections: new Rejections()};
    this.byAuthor.get(caller)?.moveTo(flush.rejections);
    this.flushes.add(flush);
    try {
      await catchUp();
    } catch (error) {
      flush.rejections.moveTo(this.keptFor(caller));
      throw error;
    } finally {
      this.flushes.delete(flush);
      this.releaseAbandoned();
    }
    this.abandoned.moveTo(flush.rejections);
    flush.rejections.throwFirst();
  }

  /** Throws all rejections that no waiting flush will throw. */
  reportAll(): void {
    const all = new Rejections();
    for (const rejections of [this.abandoned, ...this.byAuthor.values()]) rejections.moveTo(all);
    all.throwFirst();
  }

  private keptFor(author: Caller): Rejections {
    const kept = this.byAuthor.get(author) ?? new Rejections();
    this.byAuthor.set(author, kept);
    return kept;
  }

  private releaseAbandoned(): void {
    for (const [author, rejections] of this.byAuthor) {
      if (!author || isRunning(author)) continue;
      rejections.moveTo(this.abandoned);
      this.byAuthor.delete(author);
    }
  }
}
