import type {Api} from "../api.js";
import type {Ignorable} from "../ignorable.js";
import type {Json} from "../json.js";
import type {ReadOptions} from "../options.js";
import type {BindOptions, TextField} from "./binding/field.js";
import {TextBinding} from "./binding/text-binding.js";
import type {CopyChange} from "./changes.js";
import type {EditHandle} from "./edit-handles.js";
import {CopySession} from "./session.js";
import {CopyState} from "./state/copy-state.js";
import type {LostEdit} from "./state/messages.js";
import type {CopyKind} from "./state/operations.js";
import {editText} from "./text-edits.js";
import {Drafting} from "./values/drafting.js";
import {freeze, Frozen, rejectMutation} from "./values/frozen.js";

/** A mutable copy of the value. Changes after the callback has returned have no effect. */
export interface Draft<Value> {
  value: Value;
}

type NotAPromise<T> = T&(T extends PromiseLike<unknown>? never : unknown);

/** @internal */
export async function openSession(
    api: Api, agentId: string|undefined, key: string, kind: CopyKind, {signal}: ReadOptions): Promise<CopySession> {
  if (typeof key !== "string" || key === "") throw new TypeError("the state key must be a string that is not empty");
  const session = new CopySession(api, agentId, new CopyState(key, kind));
  await session.open(signal);
  return session;
}

/** A local copy of one key, which follows all writes. It needs only the right to read. */
export class ReadOnlyCopy<Value = Json> {
  /** @internal */
  protected readonly session: CopySession;

  /** @internal */
  constructor(session: CopySession) {
    this.session = session;
  }

  get key(): string {
    return this.session.state.key;
  }

  /**
   * The latest value from the hub, with your unconfirmed edits applied. A closed copy keeps its last value. Parts that
   * a change does not touch stay the same objects.
   */
  get value(): Frozen<Value> {
    this.session.throwIfFailed();
    return freeze(this.session.state.shown, this.session.exactFloats) as Frozen<Value>;
  }

  /** @internal */
  set value(_: Frozen<Value>) {
    rejectMutation();
  }

  /** Returns `value`, which stays the same object until `subscribe` reports a change. You can pass it unbound. */
  readonly getSnapshot = (): Frozen<Value> => this.value;

  /**
   * Calls `listener` synchronously whenever `value` is replaced or begins to throw, including before `edit` returns. An
   * error in the listener becomes a warning. Returns a function that unsubscribes.
   *
   * You can pass it unbound, as in React's `useSyncExternalStore(copy.subscribe, copy.getSnapshot)`.
   */
  readonly subscribe = (listener: () => unknown): (() => void) => this.session.snapshots.subscribe(listener);

  /**
   * Calls `callback` after each change that arrives from the hub, including the outcomes of your own edits. An error in
   * the callback becomes a warning. Returns a function that unsubscribes.
   */
  onChange(callback: (change: CopyChange) => unknown): () => void {
    return this.session.changes.subscribe(callback);
  }

  /**
   * Delivers the same changes as `onChange`, from now until the copy closes. If you fall 1,000 changes behind, you get
   * one change that replaces the whole value. Waiting for a change keeps the process alive.
   */
  changes({signal}: ReadOptions = {}): AsyncIterableIterator<CopyChange> {
    return this.session.changes.iterate(signal);
  }

  /**
   * Keeps a textarea or a text input equal to the string at `path`, a JSON Pointer. Typing edits the copy, and other
   * changes keep the caret, the selection and an IME composition. Give the path the merge rule "text".
   *
   * The field is read-only while the copy is, or while the path has another kind of value. An absent or null value
   * shows as empty. Returns a function that unbinds the field.
   */
  bindText(field: TextField, path: string, options: BindOptions = {}): () => void {
    const binding = new TextBinding(this.session, field, path, options);
    return () => binding.unbind();
  }

  /** Resolves at once, because a read-only copy has nothing to deliver. Rejects if the copy has failed. */
  async flush(): Promise<void> {
    this.session.throwIfFailed();
  }

  /** Stops the copy. It keeps its last value. */
  close(): Promise<void> {
    return this.session.close();
  }
}

/** A local copy of one key. It follows other agents' writes, takes part in full syncs, and delivers each edit once. */
export class SynchronizedCopy<Value = Json> extends ReadOnlyCopy<Value> {
  /** Identifies this copy in the report of a full sync. */
  get id(): string {
    return this.session.id;
  }

  /** The newest 100 edits of this copy that the hub had accepted, but that its value does not show. Oldest first. */
  get lostEdits(): readonly LostEdit[] {
    return this.session.lostEdits;
  }

  /**
   * Calls `change` with a draft, and sends the difference in the background. `value` shows the edit at once. If
   * `change` throws or the draft is invalid, nothing changes.
   */
  edit<Result, Expected = unknown>(change: (draft: Draft<Value>) => NotAPromise<Result>):
      Ignorable<EditHandle, Expected>;
  edit<Result>(change: (draft: Draft<Value>) => NotAPromise<Result>): EditHandle;
  edit<Result>(change: (draft: Draft<Value>) => NotAPromise<Result>): EditHandle {
    const {session} = this;
    const {state} = session;
    session.throwUnlessOpen();
    const drafting = new Drafting(session.exactFloats);
    const {shown} = state;
    const open = state.beginDraft();
    let edit;
    try {
      const draft = Object.seal({value: drafting.open(shown) as Value});
      const result: unknown = change(draft);
      if (typeof (result as PromiseLike<unknown>| undefined)?.then === "function") {
        void Promise.allSettled([result]);
        throw new TypeError("the callback of copy.edit cannot be async; await what you need before you call edit");
      }
      session.throwUnlessOpen();
      edit = state.commit(open, drafting.finish(draft.value, shown), performance.now());
    } finally {
      state.dropDraft(open);
    }
    return session.submit(edit);
  }

  /**
   * Replaces the range from `start` to `end` of the string at `path`, a JSON Pointer. The indexes are those of
   * `String.slice`. An absent or null string counts as empty. With the merge rule "text", the edit keeps this exact
   * position, whereas `edit` has to guess it among repeated characters.
   */
  replaceText(path: string, start: number, end: number, text: string): EditHandle {
    return editText(this.session, path, [{start, end, text}]);
  }

  /**
   * Waits until the hub has all earlier edits, and `value` is current. Rejects once with an `EditRejectedError` if the
   * hub has rejected edits. After `patienceMs` without progress, it rejects with an `UnreachableError`, and the copy
   * keeps trying.
   *
   * If several callers share the copy, each gets the rejections of its own edits. Outside a worker's handler, an edit
   * belongs to the next `flush`, so call it before you await anything else, or use the edit's handle.
   */
  override flush({signal}: ReadOptions = {}): Promise<void> {
    return this.session.flush(signal);
  }

  /** Delivers the remaining edits, and stops. Rejects if an edit could not be delivered or was rejected. */
  override close(): Promise<void> {
    return this.session.close();
  }
}
