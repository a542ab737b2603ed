import type {Api} from "../../api.js";
import {StoreError} from "../../errors.js";
import type {Json} from "../../json.js";
import {isNode} from "../../platform/node-modules.js";
import {freeze} from "../values/frozen.js";
import {BrowserCatalog} from "./browser-catalog.js";
import type {LogData, StoreCatalog, StoreClaim} from "./catalog.js";
import {FolderCatalog} from "./folder-catalog.js";
import type {AnyOwner, RefusedEdit, StoreOwner} from "./format.js";
import {canonicalName, LocalStore, StoreUser} from "./local-store.js";
import {replay} from "./reading.js";
import type {StoreSummary} from "./reports.js";

/** More stores at once hide more latency, but take more memory. */
const MAX_CONCURRENT_STORES = 16;

/** A store that no copy has. Its summary has an error if it is damaged. */
export interface IdleStore {
  state: "idle";
  summary: StoreSummary;
  owner: AnyOwner;
  claim: StoreClaim;
}

export type Finding = IdleStore|{state: "in_use" | "unreadable", summary: StoreSummary};

/** Finds and reads the stores of one agent and swarm, without changing them. */
export class StoreSurvey {
  private readonly catalog: StoreCatalog;

  /** @param place A folder in Node, and a prefix of names in a browser. */
  constructor(
      readonly api: Api, private readonly agent: string, private readonly place: string,
      private readonly scope: "copies"|"all") {
    if (typeof place !== "string" || (isNode() && place === "")) {
      throw new TypeError(isNode() ? "pass the folder that contains the stores" : "the prefix must be a string");
    }
    this.catalog = isNode() ? new FolderCatalog(canonicalName(place)) : new BrowserCatalog(place);
  }

  /** The stores that this program is using. The newest of them may not be on disk yet. */
  get localNames(): string[] {
    return LocalStore.names.filter(name => this.catalog.covers(name));
  }

  /** Includes the stores of other agents. */
  async list(): Promise<string[]> {
    const names = await this.catalog.list().catch((cause: unknown) => {
      throw new StoreError("io_error", `cannot list the stores in "${this.place}": ${String(cause)}`, {cause});
    });
    return [...new Set([...names, ...this.localNames])].sort();
  }

  owns({swarm, agent, kind}: AnyOwner): boolean {
    if (kind !== "collection") return swarm === this.api.swarm && agent === this.agent;
    return this.scope === "all" && (swarm ?? this.api.swarm) === this.api.swarm && (agent || this.agent) === this.agent;
  }

  /**
   * Call it in the store's turn, and release the claim of an idle store. Returns undefined if the store does not exist,
   * or is another agent's.
   */
  async inspect(local: LocalStore): Promise<Finding|undefined> {
    const {name: store, holder} = local;
    let owner: AnyOwner|undefined;
    let claimed;
    try {
      owner = holder?.owner ?? await this.catalog.ownerOf(store);
      if (!owner || !this.owns(owner)) return undefined;
      claimed = holder ? undefined : await this.catalog.claim(store);
      if (!claimed) return {state: "in_use", summary: summaryOf(store, owner)};
      if (owner.kind === "collection")
        return {state: "idle", summary: summaryOf(store, owner), owner, claim: claimed.claim};
      return {state: "idle", summary: this.summarize(store, owner, claimed.logs), owner, claim: claimed.claim};
    } catch (cause) {
      await claimed?.claim.release();
      const message = `cannot read the store "${store}": ${String(cause)}`;
      const error = cause instanceof StoreError ? cause : new StoreError("io_error", message, {cause});
      return {state: "unreadable", summary: {...summaryOf(store, owner), error}};
    }
  }

  /** Counts the edits of a store that this client has open, including those that closed tabs have left in it. */
  async inspectOpen(store: string, holder: StoreUser): Promise<StoreSummary> {
    const {owner} = holder;
    if (owner.kind === "collection") return summaryOf(store, owner);
    const orphans = await this.catalog.orphansOf?.(store).catch((cause: unknown) => {
      throw new StoreError("io_error", `cannot read the store "${store}": ${String(cause)}`, {cause});
    });
    const left = this.summarize(store, owner, orphans ?? []);
    const {unsentEdits = 0, refusedEdits = []} = holder;
    const pendingEdits = unsentEdits + left.pendingEdits;
    return {...left, pendingEdits, refusedEdits: [...refusedEdits, ...left.refusedEdits]};
  }

  private summarize(store: string, owner: StoreOwner, data: readonly LogData[]): StoreSummary {
    const label = `the store "${store}"`;
    const logs = data.map(log => replay(label, log, owner));
    const refused = logs.flatMap(({contents}) => [...contents.refused.values()]) as unknown as Json;
    const isDamaged = logs.some(log => log.isDamaged);
    return {
      ...summaryOf(store, owner),
      pendingEdits: logs.reduce((sum, {contents}) => sum + contents.edits.size, 0),
      refusedEdits: freeze(refused, this.api.transport.exactFloats) as unknown as RefusedEdit[],
      error: isDamaged ? new StoreError("damaged", `${label} is damaged; open its copy to repair it`) : undefined,
    };
  }
}

function summaryOf(store: string, owner: AnyOwner|undefined): StoreSummary {
  return {store, key: owner?.key, type: owner?.kind, pendingEdits: 0, refusedEdits: [], error: undefined};
}

/** Visits a few stores at a time, and keeps their order. It throws the first error only after all visits have ended. */
export async function visitStores<Store, Result>(
    stores: readonly Store[], visit: (store: Store) => Promise<Result|undefined>): Promise<Result[]> {
  const results: Array<Result|undefined> = [];
  const errors: unknown[] = [];
  const queue = stores.entries();
  const work = async () => {
    for (const [index, store] of queue) {
      results[index] = await visit(store).catch((error: unknown) => void errors.push(error));
    }
  };
  await Promise.all(Array.from({length: MAX_CONCURRENT_STORES}, work));
  if (errors.length > 0) throw errors[0];
  return results.filter((result): result is Result => result !== undefined);
}
