/** Tells listeners synchronously when a copy shows another value. */
export class SnapshotListeners {
  private readonly listeners = new Set<() => void>();
  /** The value that the listeners were last told about. */
  private known: unknown;

  /** @param read Returns the same object until the value changes. It is called only while there are listeners. */
  constructor(private readonly read: () => unknown, private readonly onListenerError: (error: unknown) => void) {}

  subscribe(listener: () => unknown): () => void {
    if (typeof listener !== "function") throw new TypeError("copy.subscribe needs a function");
    if (this.listeners.size === 0) this.known = this.read();
    // An async function turns both a throw and a rejected promise into a rejection.
    const call = async () => listener();
    const guarded = () => void call().catch(this.onListenerError);
    this.listeners.add(guarded);
    return () => void this.listeners.delete(guarded);
  }

  notifyIfChanged(): void {
    if (this.listeners.size === 0) return;
    const previous = this.known;
    this.known = this.read();
    if (this.known !== previous) this.notify();
  }

  notify(): void {
    for (const listener of [...this.listeners]) {
      if (this.listeners.has(listener)) listener();
    }
  }
}
