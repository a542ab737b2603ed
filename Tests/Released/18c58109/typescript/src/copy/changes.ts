import {after, onAbort} from "../abort.js";
import type {EditRejectedError} from "../errors.js";
import type {CombinedChange} from "../generated/responses.js";
import {PatchStep, withLineSteps} from "./state/line-steps.js";
import type {LostEdit} from "./state/messages.js";
import {applyPatch, isTextStep, Patch, replacement} from "./state/patch.js";
import {INSPECT} from "./values/drafting.js";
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

/** A change with the protocol's steps. */
export type RawChange = Omit<CopyChange, "patch">&{patch: Patch};

interface Reader {
  queue: RawChange[];
  /** The confirmed value before the queue's first change. Keeping one for each change could take gigabytes. */
  before: Maybe;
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
    const reader: Reader = {queue: [], before: undefined, waiters: new Set()};
    this.readers.add(reader);
    const stop = () => {
      this.readers.delete(reader);
      reader.queue.length = 0;
      reader.before = undefined;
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
      const change = reader.queue.shift();
      if (change) {
        const {before} = reader;
        reader.before = reader.queue.length > 0 ? applyPatch(before, change.patch) : undefined;
        return {done: false, value: this.present(change, before)} as const;
      }
      const error = this.readers.has(reader) ? this.ending?.error : undefined;
      const result = await finish();
      if (error) throw error;
      return result;
    };
    const iterator = {next, return: finish, [Symbol.asyncIterator]: () => iterator};
    return iterator;
  }

  /** `before` and `after` are the confirmed values. */
  publish(raw: RawChange, before: Maybe, after: Maybe): void {
    for (const reader of this.readers) {
      if (reader.queue.length === 0) reader.before = before;
      reader.queue.push(raw);
      if (reader.queue.length > MAX_QUEUED_CHANGES) reader.queue = [collapse(reader.queue, reader.before, after)];
      wake(reader);
    }
    if (this.callbacks.size === 0) return;
    const change = this.present(raw, before);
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

  private present(raw: RawChange, before: Maybe): CopyChange {
    const view = (value: Maybe) => value === undefined ? undefined : freeze(value, this.exactFloats);
    const convert = (value: Maybe) =>
        withLineSteps(value, raw.patch)
            .map(step => ({...step, ...replacement(step.path, view(step.old), view(step.new))}));
    const combined = raw.combined.map(part => ({...part, value: freeze(part.value, this.exactFloats)}));
    if (!raw.patch.some(isTextStep)) return {...raw, combined, patch: convert(undefined)};
    return withLazyPatch({...raw, combined}, before, convert);
  }
}

/** Finding a step's line takes a pass over its text, and most programs never read the patch. */
function withLazyPatch(raw: RawChange, before: Maybe, convert: (before: Maybe) => PatchStep[]): CopyChange {
  let patch: PatchStep[]|undefined;
  const get = () => {
    patch ??= convert(before);
    before = undefined;
    return patch;
  };
  // Node's `console.log` would show the accessor instead of the steps.
  const inspect = () => ({...raw});
  return Object.defineProperties(raw, {patch: {get, enumerable: true}, [INSPECT]: {value: inspect}});
}

function collapse(changes: RawChange[], before: Maybe, after: Maybe): RawChange {
  return {
    agentId: undefined,
    isOwn: changes.some(each => each.isOwn),
    patch: [replacement("", before, after)],
    cursor: (changes.at(-1) as RawChange).cursor,
    lost: changes.flatMap(each => each.lost).slice(-MAX_LOST_EDITS),
    rejection: changes.find(each => each.rejection)?.rejection,
    combined: changes.flatMap(each => each.combined).slice(-MAX_COMBINED_PARTS),
  };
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
