// Node warns when a signal has more than ten listeners, and a thousand calls may share one signal. So each signal gets
// one listener, which calls these callbacks.
const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

// A longer delay makes setTimeout fire at once.
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Calls `callback` when `signal` is aborted, or at once if it already is. Returns a function that unsubscribes. */
export function onAbort(signal: AbortSignal|undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return () => {};
  const subscribed = callbacks.get(signal) ?? new Set();
  if (!callbacks.has(signal)) {
    callbacks.set(signal, subscribed);
    signal.addEventListener("abort", () => subscribed.forEach(each => each()), {once: true});
  }
  subscribed.add(callback);
  return () => subscribed.delete(callback);
}

/** A controller that is also aborted by its parents, until it is disposed. */
export class Scope extends AbortController {
  private readonly subscriptions: Array<() => void>;

  constructor(...parents: Array<AbortSignal|undefined>) {
    super();
    this.subscriptions = parents.map(parent => onAbort(parent, () => this.abort(parent?.reason)));
  }

  dispose(): void {
    for (const unsubscribe of this.subscriptions) unsubscribe();
  }
}

export interface Liveness {
  /** Background work does not keep the process alive. */
  isBackground?: boolean;
}

/** Calls `callback` after a delay, which may be infinite. Returns a function that cancels the timer. */
export function after(ms: number, callback: () => void, {isBackground}: Liveness = {}): () => void {
  const timer = setTimeout(callback, Math.max(0, Math.min(ms, MAX_TIMER_MS)));
  if (isBackground) (timer as unknown as {unref ? () : void}).unref?.();
  return () => clearTimeout(timer);
}

/** Settles like `promise`, or rejects with the signal's reason as soon as `signal` is aborted. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal|undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const unsubscribe = onAbort(signal, () => reject(signal?.reason));
    promise.then(resolve, reject).finally(unsubscribe);
  });
}

export function sleep(ms: number, signal?: AbortSignal, liveness?: Liveness): Promise<void> {
  return new Promise((resolve, reject) => {
    const cancel = after(ms, () => {
      unsubscribe();
      resolve();
    }, liveness);
    const unsubscribe = onAbort(signal, () => {
      cancel();
      reject(signal?.reason);
    });
  });
}

/** Waits until `promise` settles or the time is up, and ignores its outcome. */
export function waitAtMost(ms: number, promise: Promise<unknown>): Promise<void> {
  return new Promise(resolve => {
    const cancel = after(ms, resolve);
    void Promise.allSettled([promise]).then(cancel).then(resolve);
  });
}
