import {Liveness, sleep} from "../abort.js";
import type {Endpoint} from "./endpoint.js";

const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 2000;

/** Paces the retries of one call: exponential pauses with jitter, for `patienceMs` from the first failure. */
export class Backoff {
  private deadline: number|undefined;
  private nextPauseMs = FIRST_PAUSE_MS;
  private failures = 0;
  /** When each hub may be asked again, according to its Retry-After header. */
  private readonly availableAt = new Map<Endpoint, number>();

  constructor(private readonly patienceMs: number, readonly signal: AbortSignal, private readonly liveness?: Liveness) {
  }

  /**
   * Pauses after a failure, and returns the hub to ask next. Returns undefined once time has run out and each hub has
   * been tried.
   */
  async next(failed: Endpoint, all: readonly Endpoint[], retryAfterMs: number): Promise<Endpoint|undefined> {
    const now = performance.now();
    this.availableAt.set(failed, now + retryAfterMs);
    const following = all.indexOf(failed) + 1;
    const candidates = [...all.slice(following), ...all.slice(0, following)];
    const delays = candidates.map(endpoint => Math.max(0, (this.availableAt.get(endpoint) ?? now) - now));
    const delay = Math.min(...delays);
    const hasTime = await this.pause(delay);
    return ++this.failures < all.length || hasTime ? candidates[delays.indexOf(delay)] : undefined;
  }

  /** Pauses, and returns true. Returns false at once if time has run out. */
  async pause(atLeastMs = 0): Promise<boolean> {
    const now = performance.now();
    this.deadline ??= now + this.patienceMs;
    if (now >= this.deadline) return false;
    const pauseMs = Math.max(this.nextPauseMs * (0.5 + Math.random()), atLeastMs * (1 + Math.random() / 4));
    this.nextPauseMs = Math.min(this.nextPauseMs * 2, MAX_PAUSE_MS);
    await sleep(Math.min(pauseMs, this.deadline - now), this.signal, this.liveness);
    return true;
  }
}
