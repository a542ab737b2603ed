import type {Entry} from "node:fs/promises";

import {StoreError} from "../../errors.js";
import {nodeModule} from "../../platform/node-modules.js";
import type {LogData, StoreCatalog, StoreClaim} from "./catalog.js";
import {lockFolder} from "./folder-lock.js";
import {COLLECTION_FILE_NAME, FILE_NAME, readLogFile, syncFolder, unlessAbsent} from "./folder-log.js";
import type {AnyOwner} from "./format.js";
import {ownerIn} from "./reading.js";

/** Ends the search of a wrong folder, such as the root. */
const MAX_FOLDERS = 100_000;
/** The files that a log writes beside its own. */
const SIDE_FILE = /^typescript\.(store|collection)\.(new|damaged-[0-9a-f]{16})$/;
const LOG_FILES = [FILE_NAME, COLLECTION_FILE_NAME];
/** Any agent may remove the damaged store of a collection. */
const UNKNOWN_COLLECTION: AnyOwner = {
  swarm: undefined,
  agent: "",
  key: "",
  kind: "collection"
};

const files = () => nodeModule("node:fs/promises");
const pathIn = (folder: string, name: string) => nodeModule("node:path").join(folder, name);

/** The stores at any depth in a folder, which can be a store itself. It follows no symbolic links. */
export class FolderCatalog implements StoreCatalog {
  constructor(private readonly root: string) {}

  async list(): Promise<string[]> {
    const stores = [];
    const folders = [this.root];
    for (const folder of folders) {
      for (const entry of await this.entriesOf(folder)) {
        if (entry.isDirectory()) folders.push(pathIn(folder, entry.name));
        if (entry.isFile() && LOG_FILES.includes(entry.name)) stores.push(folder);
      }
      if (folders.length > MAX_FOLDERS) throw new Error(`it has more than ${MAX_FOLDERS} folders`);
    }
    return stores;
  }

  covers(store: string): boolean {
    const {sep} = nodeModule("node:path");
    return pathIn(store, sep).startsWith(pathIn(this.root, sep));
  }

  async ownerOf(store: string): Promise<AnyOwner|undefined> {
    const {records, isDamaged} = await readLogFile(store);
    if (records.length === 0 && !isDamaged) return collectionIn(store);
    const owner = ownerIn(records);
    if (owner) return owner;
    throw new StoreError("damaged", `cannot tell whose store is in ${store}; open its copy, or remove the folder`);
  }

  async claim(store: string): Promise<{claim: StoreClaim, logs: LogData[]}|undefined> {
    const release = await lockFolder(store);
    if (!release) return undefined;
    try {
      return {claim: {remove: () => remove(store), release}, logs: [await readLogFile(store)]};
    } catch (error) {
      await release();
      throw error;
    }
  }

  private async entriesOf(folder: string): Promise<Entry[]> {
    try {
      return await unlessAbsent(files().readdir(folder, {withFileTypes: true})) ?? [];
    } catch (error) {
      // A volume has folders of other users, such as lost+found.
      if (folder !== this.root && (error as {code?: string}).code === "EACCES") return [];
      throw error;
    }
  }
}

async function collectionIn(store: string): Promise<AnyOwner|undefined> {
  const {records, isDamaged} = await readLogFile(store, COLLECTION_FILE_NAME);
  return records.length === 0 && !isDamaged ? undefined : ownerIn(records) ?? UNKNOWN_COLLECTION;
}

/** Removes the log last, so that the next call finds a store whose removal was interrupted. */
async function remove(store: string): Promise<"removed"> {
  const entries = await files().readdir(store, {withFileTypes: true});
  for (const {name} of entries.filter(entry => entry.isFile() && SIDE_FILE.test(entry.name))) {
    await files().unlink(pathIn(store, name));
  }
  for (const name of LOG_FILES) await unlessAbsent(files().unlink(pathIn(store, name)));
  await syncFolder(store);
  // The folder stays if it has other files, or is a mount point.
  await Promise.allSettled([files().rmdir(store)]);
  return "removed";
}
