import {after, onAbort} from "../abort.js";
import {mayRecover} from "../errors.js";

const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 2000;

/** Runs one exchange at a time, on demand, and retries after transient errors. It does not keep the process alive. */
export class ExchangeLoop {
  /** Why the latest exchange failed, if it did. */
  lastError: unknown;
  private isDue = false;
  private readonly waiters = new Set<() => void>();
  private endIdling: (() => void)|undefined;
  private endPause: (() => void)|undefined;

  constructor(private readonly exchange: () => Promise<void>, private readonly signal: AbortSignal) {
    onAbort(signal, () => this.hurry());
  }

  get hasWaiters(): boolean {
    return this.waiters.size > 0;
  }

  /** Asks for an exchange, without shortening a backoff. */
  wake(): void {
    this.isDue = true;
    this.endIdling?.();
  }

  /** Calls `waiter` after a complete exchange that begins after this call. Returns a function that unsubscribes. */
  afterNextExchange(waiter: () => void): () => void {
    this.waiters.add(waiter);
    this.hurry();
    return () => this.waiters.delete(waiter);
  }

  /** Runs until the signal is aborted or an error is permanent, and then rejects. */
  async run(): Promise<never> {
    let pauseMs = FIRST_PAUSE_MS;
    while (true) {
      if (!this.isDue) await new Promise<void>(resolve => this.endIdling = resolve);
      this.signal.throwIfAborted();
      try {
        await this.attempt();
        pauseMs = FIRST_PAUSE_MS;
      } catch (error) {
        if (!mayRecover(error)) throw error;
        this.lastError = error;
        this.isDue = true;
        await this.pause(pauseMs * (0.5 + Math.random()));
        pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS);
      }
    }
  }

  private async attempt(): Promise<void> {
    this.isDue = false;
    const served = [...this.waiters];
    await this.exchange();
    this.lastError = undefined;
    for (const waiter of served) {
      if (this.waiters.delete(waiter)) waiter();
    }
  }

  private hurry(): void {
    this.wake();
    this.endPause?.();
  }

  private pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const cancel = after(ms, resolve, {isBackground: true});
      this.endPause = () => resolve(cancel());
    });
  }
}
