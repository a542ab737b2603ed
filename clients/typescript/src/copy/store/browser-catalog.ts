import {waitAtMost} from "../../abort.js";
import {entriesIn, forgetInTab, LogEntry, recordsOf} from "./browser-log.js";
import type {LogData, StoreCatalog, StoreClaim} from "./catalog.js";
import {Database, DatabaseMissing, NAME_PREFIX, resultOf, Tables} from "./database.js";
import type {AnyOwner} from "./format.js";
import {isPresent} from "./presence.js";

/** A frozen tab can delay the deletion of a database, which is already empty by then. */
const DELETION_WAIT_MS = 2000;

/** The stores in IndexedDB whose names start with a prefix. */
export class BrowserCatalog implements StoreCatalog {
  constructor(private readonly prefix: string) {}

  async list(): Promise<string[]> {
    const names = (await indexedDB.databases()).map(({name = ""}) => name);
    return names.filter(name => name.startsWith(NAME_PREFIX + this.prefix)).map(name => name.slice(NAME_PREFIX.length));
  }

  covers(store: string): boolean {
    return store.startsWith(this.prefix);
  }

  ownerOf(store: string): Promise<AnyOwner|undefined> {
    return transactIfExists(store, ({owner}) => resultOf<AnyOwner|undefined>(owner.get(0)));
  }

  /** Tabs share a store, so a claim cannot keep them out. The removal checks that none has come. */
  async claim(store: string): Promise<{claim: StoreClaim, logs: LogData[]}|undefined> {
    const entries = await transactIfExists(store, entriesIn) ?? [];
    if ((await orphansAmong(entries)).length < entries.length) return undefined;
    const logs = await readLogs(store, entries);
    return {claim: {remove: () => remove(store, entries), release: async () => {}}, logs};
  }

  async orphansOf(store: string): Promise<LogData[]> {
    const entries = await transactIfExists(store, entriesIn) ?? [];
    return readLogs(store, await orphansAmong(entries.filter(entry => entry.hasEdits)));
  }
}

async function orphansAmong(entries: readonly LogEntry[]): Promise<LogEntry[]> {
  const presences = await Promise.all(entries.map(entry => isPresent(entry.writer).catch(() => true)));
  return entries.filter((_, index) => !presences[index]);
}

async function readLogs(store: string, entries: readonly LogEntry[]): Promise<LogData[]> {
  const read = ({records}: Tables) =>
      Promise.all(entries.map(async ({id}) => ({records: await resultOf<string[]>(records.getAll(recordsOf(id)))})));
  return await transactIfExists(store, read) ?? [];
}

async function remove(store: string, seen: readonly LogEntry[]): Promise<"removed"|"in_use"> {
  const writers = new Set(seen.map(entry => entry.writer));
  const outcome = await transactIfExists(store, async tables => {
                    if ((await entriesIn(tables)).some(entry => !writers.has(entry.writer))) return "in_use";
                    for (const table of Object.values(tables)) table.clear();
                    return "removed";
                  }) ?? "removed";
  if (outcome === "in_use") return outcome;
  await waitAtMost(DELETION_WAIT_MS, resultOf(indexedDB.deleteDatabase(NAME_PREFIX + store)));
  forgetInTab(store);
  return outcome;
}

async function transactIfExists<T>(store: string, body: (tables: Tables) => Promise<T>): Promise<T|undefined> {
  const database = new Database(store, "fail");
  try {
    return await database.transact(body);
  } catch (error) {
    if (error instanceof DatabaseMissing) return undefined;
    throw error;
  } finally {
    database.close();
  }
}
