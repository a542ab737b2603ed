import {after, onAbort} from "../abort.js";
import type {EditRejectedError} from "../errors.js";
import type {CombinedChange} from "../generated/responses.js";
import type {LostEdit} from "./state/messages.js";
import {Patch, PatchStep, replacement} from "./state/patch.js";
import {freeze} from "./values/frozen.js";
import type {Maybe} from "./values/tree.js";

const MAX_QUEUED_CHANGES = 1000;
export const MAX_LOST_EDITS = 100;
const MAX_COMBINED_PARTS = 100;

/** A change that the hub has confirmed, or the outcome of one of the copy's own edits. */
export interface CopyChange {
  /** The author. It is undefined if it is not known, for example for the changes that a disconnected copy missed. */
  readonly agentId: string|undefined;
  /** Whether the hub has decided an edit of this copy. */
  readonly isOwn: boolean;
  /** How the hub's value has changed. The copy's `value` also includes its pending edits. */
  readonly patch: readonly Readonly<PatchStep>[];
  readonly cursor: string;
  /** This copy's edits that the hub had accepted, but that its value does not show. */
  readonly lost: readonly LostEdit[];
  /** Set if the hub has rejected an edit of this copy. The copy has undone that edit. */
  readonly rejection: EditRejectedError|undefined;
  /** The parts of a document at which the merge of this change had to guess. */
  readonly combined: readonly Readonly<CombinedChange>[];
}

/** A change, with the confirmed values before and after it. */
interface Entry {
  change: CopyChange;
  before: Maybe;
  after: Maybe;
}

interface Reader {
  queue: Entry[];
  waiters: Set<() => void>;
}

/** Delivers the changes of one copy to its callbacks and iterators. */
export class ChangeDelivery {
  private readonly callbacks = new Set<(change: CopyChange) => void>();
  private readonly readers = new Set<Reader>();
  private ending: {error: unknown}|undefined;

  constructor(private readonly exactFloats: boolean, private readonly onCallbackError: (error: unknown) => void) {}

  get hasListeners(): boolean {
    return this.callbacks.size > 0 || this.readers.size > 0;
  }

  subscribe(callback: (change: CopyChange) => unknown): () => void {
    if (typeof callback !== "function") throw new TypeError("copy.onChange needs a function that takes a change");
    // An async function turns both a throw and a rejected promise into a rejection.
    const call = async (change: CopyChange) => callback(change);
    const guarded = (change: CopyChange) => void call(change).catch(this.onCallbackError);
    this.callbacks.add(guarded);
    return () => void this.callbacks.delete(guarded);
  }

  /** Collects changes from now on. A generator would start only at the first read. */
  iterate(signal: AbortSignal|undefined): AsyncIterableIterator<CopyChange> {
    const reader: Reader = {queue: [], waiters: new Set()};
    this.readers.add(reader);
    const stop = () => {
      this.readers.delete(reader);
      reader.queue.length = 0;
      wake(reader);
    };
    const unsubscribe = onAbort(signal, stop);
    const finish = async () => {
      unsubscribe();
      stop();
      return {done: true, value: undefined} as const;
    };
    const next = async () => {
      while (reader.queue.length === 0 && this.readers.has(reader) && !this.ending) await nextWake(reader);
      signal?.throwIfAborted();
      const entry = reader.queue.shift();
      if (entry) return {done: false, value: entry.change} as const;
      const error = this.readers.has(reader) ? this.ending?.error : undefined;
      const result = await finish();
      if (error) throw error;
      return result;
    };
    const iterator = {next, return: finish, [Symbol.asyncIterator]: () => iterator};
    return iterator;
  }

  publish(given: CopyChange, before: Maybe, after: Maybe): void {
    const combined = given.combined.map(part => ({...part, value: freeze(part.value, this.exactFloats)}));
    const change = {...given, patch: this.present(given.patch), combined};
    for (const reader of this.readers) {
      reader.queue.push({change, before, after});
      if (reader.queue.length > MAX_QUEUED_CHANGES) reader.queue = [this.collapse(reader.queue)];
      wake(reader);
    }
    for (const callback of [...this.callbacks]) {
      if (this.callbacks.has(callback)) callback(change);
    }
  }

  /** Iterators deliver their remaining changes. They then throw `error`, or end if there is none. */
  end(error: unknown): void {
    this.ending = {error};
    this.callbacks.clear();
    this.readers.forEach(wake);
  }

  private collapse(entries: Entry[]): Entry {
    const changes = entries.map(entry => entry.change);
    const {before} = entries[0] as Entry;
    const {after, change: {cursor}} = entries.at(-1) as Entry;
    const change = {
      agentId: undefined,
      isOwn: changes.some(each => each.isOwn),
      patch: this.present([replacement("", before, after)]),
      cursor,
      lost: changes.flatMap(each => each.lost).slice(-MAX_LOST_EDITS),
      rejection: changes.find(each => each.rejection)?.rejection,
      combined: changes.flatMap(each => each.combined).slice(-MAX_COMBINED_PARTS),
    };
    return {change, before, after};
  }

  private present(patch: Patch): Patch {
    const view = (value: Maybe) => value === undefined ? undefined : freeze(value, this.exactFloats);
    return patch.map(step => ({...step, ...replacement(step.path, view(step.old), view(step.new))}));
  }
}

function wake(reader: Reader): void {
  for (const waiter of reader.waiters) waiter();
  reader.waiters.clear();
}

/** The timer keeps the process alive while the program waits for a change. */
function nextWake(reader: Reader): Promise<void> {
  return new Promise(resolve => {
    const cancel = after(Infinity, resolve);
    reader.waiters.add(() => resolve(cancel()));
  });
}
