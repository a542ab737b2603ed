import {abortable, after, waitAtMost} from "./abort.js";
import {checkDuration} from "./options.js";

// The most handlers that run on after their time limit without occupying a slot.
const MAX_ABANDONED = 100;
const CLEANUP_MS = 1000;
const CLOCK_STEP_MS = 100;

export class HandlerTimeout extends Error {
  override name = "TimeoutError";
}

/** Enforces the time limit of one worker's handlers. */
export class TimeLimit {
  private abandoned = 0;

  /** @param onEnded Called when a handler ends after it was abandoned, which may free a slot. */
  constructor(
      private readonly timeoutMs: number, private readonly warn: (message: string) => void,
      private readonly onEnded: () => void) {
    checkDuration("timeoutMs", timeoutMs, 1);
  }

  /** The slots that abandoned handlers keep, so that they cannot pile up without limit. */
  get occupiedSlots(): number {
    return Math.max(0, this.abandoned - MAX_ABANDONED);
  }

  /** Settles like `handling`, unless `shutdown` is aborted. When the time is up, aborts `job` and rejects. */
  async enforce(handling: Promise<unknown>, job: AbortController, shutdown: AbortSignal): Promise<unknown> {
    const outcome = abortable(handling, shutdown);
    if (this.timeoutMs === Infinity || await settlesWithin(this.timeoutMs, outcome)) return outcome;
    const error = new HandlerTimeout(`the handler exceeded its time limit of ${this.timeoutMs} ms`);
    job.abort(error);
    this.abandoned++;
    void Promise.allSettled([handling]).then(() => {
      this.abandoned--;
      this.onEnded();
    });
    // The handler gets a moment to clean up, so that it does not overlap with the next attempt.
    await waitAtMost(CLEANUP_MS, outcome);
    if (this.occupiedSlots > 0) {
      this.warn(`${this.abandoned} handlers outlast their time limit and block slots; pass job.signal to their calls`);
    }
    throw error;
  }
}

/** Counts the time in short steps, so that a handler that blocks the event loop does not use up the time of others. */
function settlesWithin(ms: number, promise: Promise<unknown>): Promise<boolean> {
  return new Promise(resolve => {
    let cancel: () => void;
    const countDown = (remainingMs: number): void => {
      if (remainingMs <= 0) return resolve(false);
      const startedAt = performance.now();
      const elapsedMs = () => Math.min(performance.now() - startedAt, 2 * CLOCK_STEP_MS);
      cancel = after(Math.min(remainingMs, CLOCK_STEP_MS), () => countDown(remainingMs - elapsedMs()));
    };
    countDown(ms);
    void Promise.allSettled([promise]).then(() => {
      cancel();
      resolve(true);
    });
  });
}
