import {hasCode, MoaiFlowError} from "../errors.js";
import {nextTurn} from "../platform/next-turn.js";
import {WatchedPromise} from "./watched-promise.js";

// The most reads that may start after the function has returned. It ends a loop that the function has left behind.
const MAX_LATE_READS = 1000;

/** After the function has returned, reads still work, so that the code after them can show whether it writes. */
type Phase = "running"|"returned"|"ended";

type Action<T> = () => T|Promise<T>;

/**
 * The calls of one run of a transaction. They wait for each other, so that each read confirms all earlier ones. The
 * client's timeout and patience bound each of them.
 */
export class CallQueue {
  /** The first error that keeps the run from committing. */
  failure: {error: unknown}|undefined;
  private phase: Phase = "running";
  /** Resolves when all calls so far have ended. It never rejects. */
  private last: Promise<unknown> = Promise.resolve();
  private lateReads = 0;

  constructor(private readonly signal: AbortSignal) {}

  /**
   * Runs the transaction's function, and finishes the calls that it has not awaited. Then calls `conclude` at once, so
   * that nothing can change a draft in between.
   */
  async run<Result, Conclusion>(body: () => Result | PromiseLike<Result>, conclude: (result: Result) => Conclusion):
      Promise<Conclusion> {
    try {
      const result = await body();
      this.phase = "returned";
      for (let awaited; awaited !== this.last;) {
        awaited = this.last;
        await awaited;
        await nextTurn();
      }
      if (this.failure) throw this.failure.error;
      return conclude(result);
    } finally {
      this.phase = "ended";
    }
  }

  /** A read that fails also fails the run, unless the program has abandoned it. */
  read<T>(action: Action<T>): Promise<T> {
    if (this.phase === "ended" && !this.failure) return Promise.reject(endedError());
    if (this.phase === "returned" && ++this.lateReads > MAX_LATE_READS) this.fail(lateError("a chain of reads"));
    let isUsed = false;
    let failure: {error: unknown}|undefined;
    const done = this.enqueue(action, error => {
      failure = {error};
      // A failed check is about the earlier reads.
      if (isUsed || hasCode(error, "check_failed")) this.fail(error);
    });
    // A watched promise resumes its caller two microtasks later than a plain one. The next call must not overtake it.
    this.last = this.last.then().then();
    return WatchedPromise.of(done, () => {
      isUsed = true;
      if (failure) this.fail(failure.error);
    });
  }

  /** A write that starts after the function has returned fails the run, because more writes may follow it. */
  write<T>(method: string, subject: string, action: Action<T>): Promise<T> {
    if (this.phase === "ended" && !this.failure) return Promise.reject(endedError());
    if (this.phase === "returned") this.fail(lateError(`tx.${method}("${String(subject)}")`));
    return this.enqueue(action, error => this.fail(error));
  }

  /** Keeps the run from committing. */
  fail(error: unknown): void {
    this.failure ??= {error};
  }

  checkNotEnded(): void {
    if (this.phase === "ended") throw endedError();
  }

  private enqueue<T>(action: Action<T>, onError: (error: unknown) => void): Promise<T> {
    const done = this.last.then(() => {
      if (this.failure) throw this.failure.error;
      this.signal.throwIfAborted();
      return action();
    });
    // This also handles the rejection of a call that the function has not awaited yet. `run` reports it.
    this.last = done.catch(onError);
    return done;
  }
}

function lateError(subject: string): MoaiFlowError {
  return new MoaiFlowError(
      `the transaction's function returned before ${subject} had finished, so nothing was committed; ` +
      `await each call, and use for...of or Promise.all instead of forEach`);
}

function endedError(): MoaiFlowError {
  return new MoaiFlowError("the transaction has ended; await each of its calls before your function returns");
}
