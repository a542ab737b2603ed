import type {Api} from "../api.js";
import {restoreFloats, withPlainNumbers} from "../floats.js";
import {Json, stringify} from "../json.js";
import {parse} from "../json-parser.js";
import type {ReadOptions} from "../options.js";
import type {CrdtType} from "../resolution.js";
import {freeze, Frozen, rejectMutation} from "./frozen.js";
import {LocalState} from "./local-state.js";
import {difference} from "./operations.js";
import {Synchronizer} from "./synchronizer.js";

/** A mutable copy of the value. Changes after the callback has returned have no effect. */
export interface Draft<Value> {
  value: Value;
}

type NotAPromise<T> = T&(T extends PromiseLike<unknown>? never : unknown);

/** A local copy of one key. It follows other agents' writes, takes part in full syncs, and delivers each edit once. */
export class SynchronizedCopy<Value = Json> {
  private view: {source: Json, frozen: Json}|undefined;

  private constructor(
      private readonly state: LocalState, private readonly synchronizer: Synchronizer,
      private readonly exactFloats: boolean) {}

  /** @internal */
  static async open<Value>(api: Api, agentId: string, key: string, type: CrdtType, {signal}: ReadOptions):
      Promise<SynchronizedCopy<Value>> {
    const state = new LocalState(key, type);
    const synchronizer = new Synchronizer(api, agentId, state);
    await synchronizer.open(signal);
    return new SynchronizedCopy(state, synchronizer, api.transport.exactFloats);
  }

  get key(): string {
    return this.state.key;
  }

  /** The latest value from the hub, with your unconfirmed edits applied. A closed copy keeps its last value. */
  get value(): Frozen<Value> {
    this.synchronizer.throwIfFailed();
    const source = this.state.shown;
    if (this.view?.source !== source) this.view = {source, frozen: freeze(this.present(source))};
    return this.view?.frozen as Frozen<Value>;
  }

  /** @internal */
  set value(_: Frozen<Value>) {
    rejectMutation();
  }

  /**
   * Calls `change` with a draft, and sends the difference in the background. `value` shows the edit at once. If
   * `change` throws or the draft is invalid, nothing changes.
   */
  edit<Result>(change: (draft: Draft<Value>) => NotAPromise<Result>): void {
    this.synchronizer.throwUnlessOpen();
    const {key, type, shown} = this.state;
    const draft = Object.seal({value: this.present(shown) as Value});
    const result: unknown = change(draft);
    if (typeof (result as PromiseLike<unknown>| undefined)?.then === "function") {
      void Promise.allSettled([result]);
      throw new TypeError("the callback of copy.edit cannot be async; await what you need before you call edit");
    }
    const edited = parse(stringify(draft.value));
    const operations = difference(key, type, shown, this.exactFloats ? edited : restoreFloats(shown, edited));
    if (operations.length > 0) this.synchronizer.submit(operations);
  }

  /**
   * Waits until the hub has all earlier edits, and `value` is current. Rejects once with an `EditRejectedError` if the
   * hub has rejected edits. After `patienceMs`, it rejects with an `UnreachableError`, and the copy keeps trying.
   */
  flush({signal}: ReadOptions = {}): Promise<void> {
    return this.synchronizer.flush(signal);
  }

  /** Delivers the remaining edits, and stops. Rejects if an edit could not be delivered or was rejected. */
  close(): Promise<void> {
    return this.synchronizer.close();
  }

  private present(value: Json): Json {
    return this.exactFloats ? parse(stringify(value)) : withPlainNumbers(value);
  }
}
