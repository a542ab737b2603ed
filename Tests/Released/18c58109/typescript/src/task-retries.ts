import {checkDuration} from "./options.js";

/** The hub's limit for the delay before a retry. */
export const MAX_RETRY_DELAY_MS = 366 * 86_400_000;
// How far the hub's clock may fall behind the worker's during a retry delay.
const CLOCK_MARGIN_MS = 250;

/** A worker's backoff, and the retries that it waits for before it considers itself idle. */
export class TaskRetries {
  private readonly delayMs: number;
  private readonly maxDelayMs: number;
  /** When each task is ready again at the latest, by task id, in the order of the failures. */
  private readonly dueAt = new Map<string, number>();

  constructor(delayMs: number, maxDelayMs: number) {
    this.delayMs = checkDuration("retryDelayMs", delayMs);
    this.maxDelayMs = Math.min(checkDuration("maxRetryDelayMs", maxDelayMs), MAX_RETRY_DELAY_MS);
  }

  /** The delay after an attempt. It doubles each time, and a `jitter` from 0 to 1 takes off up to half. */
  backoffMs(attempt: number, jitter: number): number {
    const delayMs = Math.min(this.delayMs * 2 ** Math.min(attempt - 1, 64), this.maxDelayMs);
    return Math.ceil(delayMs * (1 - jitter / 2));
  }

  /** Records a retry, unless the handler postponed it beyond the longest backoff. */
  expect(task: string, afterMs: number, now: number): void {
    this.dropOverdue(now);
    if (afterMs <= this.maxDelayMs) this.dueAt.set(task, now + afterMs + CLOCK_MARGIN_MS);
  }

  claimed(task: string): void {
    this.dueAt.delete(task);
  }

  arePending(now: number): boolean {
    this.dropOverdue(now);
    return this.dueAt.size > 0;
  }

  private dropOverdue(now: number): void {
    for (const [task, dueAt] of this.dueAt) {
      if (dueAt > now) return;
      this.dueAt.delete(task);
    }
  }
}
