import type {CopyState} from "./copy-state.js";

interface Flush {
  /** The newest edit when the flush began. */
  n: number;
  /** The revision that the copy must reach, once the hub has named it. */
  revision?: bigint;
  done(): void;
}

/** A cursor is an epoch, a hyphen and a revision. */
export const revisionOf = (cursor = "") => BigInt(/-(\d+)$/.exec(cursor)?.[1] ?? 0);

/** The `flush` calls of one copy. Each waits for its edits, asks the hub for its cursor, and waits for it. */
export class Flushes {
  private readonly waiting = new Set<Flush>();
  private openings = 0;

  constructor(private readonly state: CopyState) {}

  get count(): number {
    return this.waiting.size;
  }

  get hasRequest(): boolean {
    return this.ready().length > 0;
  }

  /** Returns a function that cancels the flush. */
  add(done: () => void): () => void {
    const flush = {n: this.state.newest, done};
    this.waiting.add(flush);
    return () => this.waiting.delete(flush);
  }

  /** Call it before a request without edits. Pass the response's cursor to the function that it returns. */
  ask(): (cursor: string) => void {
    const {openings} = this;
    const served = this.ready();
    return cursor => {
      if (openings !== this.openings) return;
      for (const flush of served) flush.revision = revisionOf(cursor);
      this.settle();
    };
  }

  /** After an opening, revisions may belong to a restored journal. */
  askAgain(): void {
    this.openings++;
    for (const flush of this.waiting) flush.revision = undefined;
  }

  /** Ends the flushes whose revision the copy has reached. */
  settle(): void {
    for (const flush of this.waiting) {
      if (flush.revision === undefined || revisionOf(this.state.cursor) < flush.revision) continue;
      this.waiting.delete(flush);
      flush.done();
    }
  }

  private ready(): Flush[] {
    return [...this.waiting].filter(flush => flush.revision === undefined && this.state.isDecided(flush.n));
  }
}
