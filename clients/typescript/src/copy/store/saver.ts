import {after} from "../../abort.js";

/** Background saves are this far apart, so that a stream of edits shares them. A kill can lose that much more. */
const PAUSE_MS = 10;
const FIRST_RETRY_MS = 50;
const MAX_RETRY_MS = 2000;

/** Decides when a copy saves: one write at a time, with group commit, and with a backoff after errors. */
export class Saver {
  /** Why the latest write has failed. */
  error: Error|undefined;
  private isChanged = false;
  private isStopped = false;
  /** The latest write, which may be waiting for the one before. */
  private latest: Promise<void> = Promise.resolve();
  private isQueued = false;
  private isWriting = false;
  private cancelTimer: (() => void)|undefined;
  private retryMs = FIRST_RETRY_MS;
  private startedAt = -Infinity;

  /** @param write Saves the state that the copy has when it is called. */
  constructor(private readonly write: () => Promise<void>, private readonly onSettled: () => void) {}

  noteChange(): void {
    this.isChanged = true;
    this.schedule();
  }

  /** Resolves once all earlier changes are durable. */
  save(): Promise<void> {
    if (this.isChanged && !this.isQueued && !this.isStopped) {
      this.cancelTimer?.();
      this.cancelTimer = undefined;
      this.isQueued = true;
      const run = () => this.run();
      this.latest = this.latest.then(run, run);
    }
    return this.latest;
  }

  /** Saves for the last time. */
  stop(): Promise<void> {
    const saved = this.save();
    this.isStopped = true;
    return saved;
  }

  private schedule(): void {
    if (this.cancelTimer || !this.isChanged || this.isQueued || this.isWriting || this.isStopped) return;
    const ms = this.error ? this.retryMs : this.startedAt + PAUSE_MS - performance.now();
    // Neither a busy key nor a full disk may keep the process alive. A copy saves when the process runs out of work.
    this.cancelTimer = after(ms, () => void this.save().catch(() => {}), {isBackground: true});
  }

  private async run(): Promise<void> {
    this.isQueued = false;
    this.isChanged = false;
    this.isWriting = true;
    this.startedAt = performance.now();
    try {
      await this.write();
      this.error = undefined;
    } catch (error) {
      this.retryMs = this.error ? Math.min(2 * this.retryMs, MAX_RETRY_MS) : FIRST_RETRY_MS;
      this.error = error as Error;
      this.isChanged = true;
      throw error;
    } finally {
      this.isWriting = false;
      this.schedule();
      this.onSettled();
    }
  }
}
