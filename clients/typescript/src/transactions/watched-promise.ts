/** A promise that reports when the program waits for its value, with `await` or `then`, also behind a `catch`. */
export class WatchedPromise<T> extends Promise<T> {
  private onUse: (() => void)|undefined;

  /** Settles like `source`. Its rejection never counts as unhandled. */
  static of<T>(source: Promise<T>, onUse: () => void): Promise<T> {
    const watched = new WatchedPromise<T>((resolve, reject) => source.then(resolve, reject));
    watched.catch(() => {});
    watched.onUse = onUse;
    return watched;
  }

  override then<Fulfilled = T, Rejected = never>(
      onFulfilled?: ((value: T) => Fulfilled | PromiseLike<Fulfilled>)|null,
      onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>)|null): Promise<Fulfilled|Rejected> {
    if (typeof onFulfilled === "function") this.onUse?.();
    const next = super.then(onFulfilled, onRejected) as WatchedPromise<Fulfilled|Rejected>;
    next.onUse = this.onUse;
    return next;
  }
}
