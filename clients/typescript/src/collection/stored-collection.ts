import {abortable, after, onAbort, Scope} from "../abort.js";
import type {Api} from "../api.js";
import type {CollectionOwner} from "../copy/store/format.js";
import type {StoreUser} from "../copy/store/local-store.js";
import {LogAdopted, OpenedLog, StoreLog} from "../copy/store/log.js";
import {inTurnOf, openLog} from "../copy/store/opening.js";
import {Saver} from "../copy/store/saver.js";
import {OPENING_WAIT_MS} from "../copy/store/stored-session.js";
import {StoreError} from "../errors.js";
import type {CollectionQuery, RowsUpdate} from "./messages.js";
import {RowRecorder} from "./records.js";
import type {RowTable} from "./rows.js";
import {CollectionSession} from "./session.js";

/** The life of a collection that saves its rows, and therefore needs no hub to open. */
export class StoredCollection extends CollectionSession implements StoreUser {
  readonly gone: Promise<unknown>;
  protected override readonly isStored = true;
  private readonly log: StoreLog;
  private readonly recorder: RowRecorder;
  private readonly saver = new Saver(() => this.write(), () => this.publishStatus());
  private pruning: Promise<unknown>|undefined;
  private released: Promise<unknown>|undefined;

  /** Takes the store over from this program's collections that are closing. */
  static open(
      api: Api, query: CollectionQuery, table: RowTable, {store, agent}: {store: string, agent: string},
      signal: AbortSignal|undefined): Promise<StoredCollection> {
    const owner: CollectionOwner = {swarm: api.swarm, agent, key: query.prefix ?? "", kind: "collection"};
    return inTurnOf(store, signal, async local => {
      const opened = await openLog(store, owner).catch((cause: unknown) => {
        if (cause instanceof StoreError) throw cause;
        throw new StoreError("io_error", `cannot open the store "${store}": ${String(cause)}`, {cause});
      });
      const session = new StoredCollection(api, query, table, owner, opened);
      local.add(session);
      await session.open(signal);
      return session;
    });
  }

  private constructor(
      api: Api, query: CollectionQuery, table: RowTable, readonly owner: CollectionOwner, opened: OpenedLog) {
    super(api, query, table);
    this.log = opened.log;
    this.recorder = new RowRecorder(table, owner, query);
    this.recorder.restore(opened);
    this.gone = new Promise<void>(resolve => onAbort(this.running.signal, resolve)).then(() => this.release());
  }

  get isLeaving(): boolean {
    return !this.isActive;
  }

  belongsTo({transport}: Api): boolean {
    return transport === this.api.transport;
  }

  /** The store is only a cache, so a failed last write is no error. */
  handOver(): Promise<unknown> {
    this.released ??= Promise.allSettled([this.saver.stop()]).then(() => Promise.allSettled([this.log.close()]));
    return this.released;
  }

  noteOutage(): void {
    this.endOpening?.();
  }

  protected override async awaitOpening(opened: Promise<void>, scope: Scope): Promise<void> {
    this.saver.noteChange();
    this.link.hurry();
    const cancel = after(OPENING_WAIT_MS, () => this.endOpening?.());
    await abortable(opened, scope.signal).finally(cancel);
  }

  protected override noteUpdate(keys: readonly string[], {opened}: RowsUpdate): void {
    this.recorder.noteChanges(keys);
    this.saver.noteChange();
    // The next opening tries again after an error.
    if (opened) this.pruning ??= Promise.allSettled([this.removeOrphans()]).then(() => this.pruning = undefined);
  }

  protected override async release(): Promise<void> {
    await Promise.all([this.handOver(), this.pruning]);
  }

  protected override get saveError(): Error|undefined {
    return this.saver.error;
  }

  private async write(): Promise<void> {
    try {
      await this.log.write(this.recorder.next());
    } catch (cause) {
      this.recorder.startOver();
      if (cause instanceof LogAdopted) return this.write();
      const message =
          `cannot save ${this.label} to ${this.log.label}: ${String(cause)}; check its free space and permissions`;
      const error = cause instanceof StoreError ? cause : new StoreError("io_error", message, {cause});
      if (error.message === this.saveError?.message) throw this.saveError;
      this.api.transport.warn(error.message);
      throw error;
    }
  }

  /** Removes the logs of closed tabs, once this tab's log has newer rows. */
  private async removeOrphans(): Promise<void> {
    if (!this.log.adoptOrphan) return;
    await this.saver.save();
    while (this.isActive) {
      const orphan = await this.log.adoptOrphan();
      if (!orphan) return;
      await orphan.log.close();
      await orphan.remove();
    }
  }
}
