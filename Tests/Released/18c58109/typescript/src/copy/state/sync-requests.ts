import type {CopyState} from "./copy-state.js";

// The oldest request is forgotten. If its sync is still running, the hub repeats it.
const MAX_REQUESTS = 1000;
const MAX_COPIES_PER_CONFIRMATION = 1000;

interface Request {
  /** The newest edit of each copy when the request first named it. */
  noted: Map<string, number>;
  unconfirmed: Set<string>;
}

/** The full syncs that one stream has asked to confirm. */
export class SyncRequests {
  private readonly requests = new Map<string, Request>();

  /** @param stateOf Returns undefined for a copy that the stream does not have. */
  constructor(private readonly stateOf: (copyId: string) => CopyState | undefined) {}

  note(requestId: string, copies: readonly string[]): void {
    const request: Request = this.requests.get(requestId) ?? {noted: new Map(), unconfirmed: new Set()};
    this.requests.set(requestId, request);
    for (const id of copies) {
      const state = this.stateOf(id);
      if (!state) continue;
      if (!request.noted.has(id)) request.noted.set(id, state.newest);
      request.unconfirmed.add(id);
    }
    if (this.requests.size > MAX_REQUESTS) this.requests.delete(this.requests.keys().next().value);
  }

  /** Whether a full sync is waiting for this copy. */
  awaits(copyId: string): boolean {
    for (const {unconfirmed} of this.requests.values()) {
      if (unconfirmed.has(copyId)) return true;
    }
    return false;
  }

  /** Returns copies whose noted edits are decided, and counts them as confirmed until the request repeats. */
  takeConfirmation(): {requestId: string, copies: string[]}|undefined {
    for (const [requestId, {noted, unconfirmed}] of this.requests) {
      if (unconfirmed.size === 0) continue;
      const copies = [];
      for (const id of unconfirmed) {
        const state = this.stateOf(id);
        if (state && !state.isDecided(noted.get(id) ?? 0)) continue;
        unconfirmed.delete(id);
        if (state && copies.push(id) === MAX_COPIES_PER_CONFIRMATION) break;
      }
      if (copies.length > 0) return {requestId, copies};
    }
    return undefined;
  }
}
