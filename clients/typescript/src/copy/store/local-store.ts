import {abortable, sleep} from "../../abort.js";
import type {Api} from "../../api.js";
import {isNode, nodeModule} from "../../platform/node-modules.js";
import type {AnyOwner, RefusedEdit} from "./format.js";

/** A copy or a collection that has a store. */
export interface StoreUser {
  readonly owner: AnyOwner;
  /** Whether it is neither closing nor stopped. */
  readonly isActive: boolean;
  /** Whether it will release its store without a further call of the program. */
  readonly isLeaving: boolean;
  /** Resolves once it has stopped, and has released its store. */
  readonly gone: Promise<unknown>;
  /** Only a copy has edits. */
  readonly unsentEdits?: number;
  readonly refusedEdits?: readonly RefusedEdit[];
  belongsTo(api: Api): boolean;
  /** Sends the edits if it is connected, and throws what `close` would throw, but stays open. */
  settle?(): Promise<void>;
  connectAfter?(predecessors: readonly StoreUser[]): void;
  /** Makes a leaving user release its store soon. */
  handOver(): Promise<unknown>;
  close(): Promise<void>;
}

const stores = new Map<string, LocalStore>();

/**
 * This program's use of one store, across all of its clients. The store's lock does not show whether its holder is
 * closing. An instance exists only during a turn, and while the store has copies.
 */
export class LocalStore {
  /** Each copy stays until it has released the store, and has left the hub. */
  readonly sessions = new Set<StoreUser>();
  private turns = 0;
  private lastTurn: Promise<unknown> = Promise.resolve();

  static get names(): string[] {
    return [...stores.keys()];
  }

  /**
   * Runs `work` once all earlier work on the store has ended. A call gets its place in the queue at once.
   * @param name The result of `canonicalName`.
   */
  static inTurn<T>(name: string, signal: AbortSignal|undefined, work: (store: LocalStore) => Promise<T>): Promise<T> {
    const store = stores.get(name) ?? new LocalStore(name);
    stores.set(name, store);
    const {lastTurn} = store;
    const isBusy = store.turns++ > 0 || store.sessions.size > 0;
    const done = abortable(lastTurn, signal).then(async () => {
      // The cleanup of a React effect closes its copy once the promise of the opening has resolved.
      if (isBusy) await sleep(0, signal);
      return work(store);
    });
    store.lastTurn = Promise.allSettled([lastTurn, done]).then(() => {
      store.turns--;
      store.forgetIfUnused();
    });
    return done;
  }

  /** Runs `work` in the turns of several stores. It queues for all of them at once, so two calls cannot deadlock. */
  static async inTurns<T>(
      names: readonly string[], signal: AbortSignal|undefined, work: (stores: LocalStore[]) => Promise<T>): Promise<T> {
    let endTurns = () => {};
    const ended = new Promise<void>(resolve => endTurns = resolve);
    const begin = (name: string) => new Promise<LocalStore>((resolve, reject) => {
      const hold = (store: LocalStore) => {
        resolve(store);
        return ended;
      };
      LocalStore.inTurn(name, signal, hold).catch(reject);
    });
    return Promise.all(names.map(begin)).then(work).finally(endTurns);
  }

  private constructor(readonly name: string) {}

  /** The copies that will release the store without a further call of the program. */
  get leaving(): StoreUser[] {
    return [...this.sessions].filter(session => session.isLeaving);
  }

  /** The leaving copies that no longer take edits. */
  get closing(): StoreUser[] {
    return [...this.sessions].filter(session => !session.isActive);
  }

  /** A copy that has the store, and is not closing. */
  get holder(): StoreUser|undefined {
    return [...this.sessions].find(session => session.isActive);
  }

  /** Call it before you open the copy. */
  add(session: StoreUser): void {
    session.connectAfter?.(this.leaving);
    this.sessions.add(session);
    void session.gone.then(() => {
      this.sessions.delete(session);
      this.forgetIfUnused();
    });
  }

  private forgetIfUnused(): void {
    if (this.turns === 0 && this.sessions.size === 0) stores.delete(this.name);
  }
}

/** A name that is equal for all spellings of a store. It is synchronous, so that calls keep their order. */
export function canonicalName(store: string): string {
  return isNode() ? withoutLinks(nodeModule("node:path").resolve(store)) : store;
}

function withoutLinks(path: string): string {
  const {basename, dirname, join} = nodeModule("node:path");
  try {
    return nodeModule("node:fs").realpathSync(path);
  } catch {
    // The folder does not exist yet. The opening reports any other error.
    return dirname(path) === path ? path : join(withoutLinks(dirname(path)), basename(path));
  }
}
