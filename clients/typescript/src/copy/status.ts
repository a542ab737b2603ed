import {SnapshotListeners} from "./snapshots.js";

export interface CopyStatus {
  /** Whether the copy is receiving the hub's changes. It is also false while a browser cannot send its requests. */
  readonly connected: boolean;
  /** The edits whose outcome has not arrived. */
  readonly pendingEdits: number;
  /** The edits that are not on disk yet. It is 0 without a store. */
  readonly unsavedEdits: number;
  /** Why the copy has stopped, cannot save, or waits for a valid token, a free connection or room in the swarm. */
  readonly error: Error|undefined;
}

const FIELDS = ["connected", "pendingEdits", "unsavedEdits", "error"] as const;

/** A copy's status, which stays the same object until it changes. */
export class StatusListeners {
  private readonly listeners: SnapshotListeners;
  private known: CopyStatus|undefined;

  constructor(private readonly read: () => CopyStatus, onListenerError: (error: unknown) => void) {
    this.listeners = new SnapshotListeners(() => this.current, onListenerError);
  }

  get current(): CopyStatus {
    const {known} = this;
    const status = this.read();
    this.known = known && FIELDS.every(field => known[field] === status[field]) ? known : Object.freeze(status);
    return this.known;
  }

  subscribe(callback: (status: CopyStatus) => unknown): () => void {
    if (typeof callback !== "function") throw new TypeError("copy.onStatus needs a function that takes a status");
    return this.listeners.subscribe(() => callback(this.current));
  }

  notifyIfChanged(): void {
    this.listeners.notifyIfChanged();
  }

  notify(): void {
    this.listeners.notify();
  }
}
