import type {AnyOwner} from "./format.js";
import type {OpenedLog} from "./log.js";

/** The stores in a folder, or those in a browser whose names have a prefix. It uses the names of `canonicalName`. */
export interface StoreCatalog {
  /** Reads the logs that closed tabs have left in a store, even if it is in use. */
  orphansOf?(store: string): Promise<LogData[]>;
  list(): Promise<string[]>;
  /** Whether a store with this name would be listed. */
  covers(store: string): boolean;
  /** Takes no lock. Returns undefined if the store does not exist, and throws if its owner cannot be read. */
  ownerOf(store: string): Promise<AnyOwner|undefined>;
  /** Returns undefined if a copy has the store. */
  claim(store: string): Promise<{claim: StoreClaim, logs: LogData[]}|undefined>;
}

export type LogData = Pick<OpenedLog, "records"|"isDamaged">;

/** A store that had no copy when it was read. */
export interface StoreClaim {
  /** Removes nothing if a copy has used the store since it was read. */
  remove(): Promise<"removed"|"in_use">;
  release(): Promise<void>;
}
