// A store in Node: one file in a folder, with a checksum and a record on each line.

import type {FileHandle} from "node:fs/promises";

import {StoreError} from "../../errors.js";
import {nodeModule} from "../../platform/node-modules.js";
import {randomId} from "../../platform/random.js";
import {lockFolder, Unlock} from "./folder-lock.js";
import {AnyOwner, otherKind} from "./format.js";
import type {EncodedRecord, OpenedLog, StoreLog} from "./log.js";

export const FILE_NAME = "typescript.store";
/** The name shows that even an unreadable file has no edits. */
export const COLLECTION_FILE_NAME = "typescript.collection";
const CHECKSUM_LENGTH = 16;

const files = () => nodeModule("node:fs/promises");

export async function openFolderLog(given: string, owner: AnyOwner): Promise<OpenedLog> {
  const [name, otherName] =
      owner.kind === "collection" ? [COLLECTION_FILE_NAME, FILE_NAME] : [FILE_NAME, COLLECTION_FILE_NAME];
  const folder = await createFolder(nodeModule("node:path").resolve(given));
  const unlock = await lockFolder(folder);
  if (!unlock) throw inUse(folder);
  const log = new FolderLog(folder, name, unlock);
  try {
    const other = await unlessAbsent(files().stat(nodeModule("node:path").join(folder, otherName), {bigint: true}));
    if (other) throw otherKind(log.label, owner);
    return {log, ...await readLogFile(folder, name)};
  } catch (error) {
    await log.close();
    throw error;
  }
}

export async function readLogFile(folder: string, name = FILE_NAME): Promise<{records: string[], isDamaged: boolean}> {
  const text = await unlessAbsent(files().readFile(nodeModule("node:path").join(folder, name), "utf8"));
  if (text === undefined) return {records: [], isDamaged: false};
  const lines = text.split("\n");
  const torn = lines.pop() as string;
  const broken = lines.findIndex(line => !isIntact(line));
  // A kill can tear the last line. It cannot tear the first, or turn a line break into another character.
  const isDamaged = broken >= 0 || lines.length === 0 || isIntact(torn.slice(0, -1));
  return {records: lines.slice(0, broken < 0 ? undefined : broken).map(recordIn), isDamaged};
}

class FolderLog implements StoreLog {
  readonly label: string;
  private readonly path: string;
  /** The file that this log has written. */
  private file: {handle: FileHandle, inode: bigint}|undefined;

  constructor(private readonly folder: string, private readonly name: string, private readonly unlock: Unlock) {
    this.label = `the store in ${folder}`;
    this.path = nodeModule("node:path").join(folder, name);
  }

  async write({index, json}: EncodedRecord): Promise<void> {
    const {file} = this;
    if (index === 0 || !file) return this.replace([json]);
    await file.handle.writeFile(lineFor(json));
    const [inode] = await Promise.all([this.currentInode(), file.handle.datasync()]);
    if (inode !== file.inode) throw inode === undefined ? new Error("its file was deleted") : inUse(this.folder);
  }

  async setAside(keptCount: number): Promise<string> {
    const aside = `${this.path}.damaged-${randomId()}`;
    if (keptCount === 0) {
      await files().rename(this.path, aside);
    } else {
      await files().copyFile(this.path, aside);
      await sync(aside, "r+");
      await this.replace((await readLogFile(this.folder, this.name)).records.slice(0, keptCount));
    }
    return aside;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.file?.handle.close()]);
    await this.unlock();
  }

  private async replace(records: string[]): Promise<void> {
    const {file: old} = this;
    // The lock does not reach another container or machine. A process there replaces the file with its first write.
    if (old && (await this.currentInode() ?? old.inode) !== old.inode) throw inUse(this.folder);
    const draft = `${this.path}.new`;
    const handle = await files().open(draft, "w", 0o600);
    try {
      await handle.writeFile(records.map(lineFor).join(""));
      const [{ino: inode}] = await Promise.all([handle.stat({bigint: true}), handle.sync()]);
      // Windows cannot replace an open file.
      await old?.handle.close();
      await files().rename(draft, this.path);
      this.file = {handle, inode};
    } catch (error) {
      await Promise.allSettled([handle.close(), files().unlink(draft)]);
      throw error;
    }
    await syncFolder(this.folder);
  }

  private async currentInode(): Promise<bigint|undefined> {
    return (await unlessAbsent(files().stat(this.path, {bigint: true})))?.ino;
  }
}

function inUse(folder: string): StoreError {
  return new StoreError(
      "locked", `the store in ${folder} is in use; close the other copy or collection, or use another folder`);
}

function checksumOf(json: string): string {
  return nodeModule("node:crypto").createHash("sha256").update(json).digest("hex").slice(0, CHECKSUM_LENGTH);
}

const lineFor = (json: string) => `${checksumOf(json)} ${json}\n`;
const recordIn = (line: string) => line.slice(CHECKSUM_LENGTH + 1);
const isIntact = (line: string) => line.startsWith(`${checksumOf(recordIn(line))} `);

/** Returns the folder's path without symbolic links. */
async function createFolder(folder: string): Promise<string> {
  const {dirname} = nodeModule("node:path");
  const firstCreated = await files().mkdir(folder, {recursive: true, mode: 0o700});
  for (let each = folder; firstCreated && each.startsWith(firstCreated); each = dirname(each)) {
    await syncFolder(dirname(each));
  }
  return files().realpath(folder);
}

/** Makes the names in a folder durable. Windows has no such call. */
export async function syncFolder(folder: string): Promise<void> {
  if (nodeModule("node:process").platform !== "win32") await sync(folder, "r");
}

async function sync(path: string, flags: string): Promise<void> {
  const handle = await files().open(path, flags);
  await handle.sync().finally(() => handle.close());
}

export async function unlessAbsent<T>(call: Promise<T>): Promise<T|undefined> {
  try {
    return await call;
  } catch (error) {
    if ((error as {code?: string}).code === "ENOENT") return undefined;
    throw error;
  }
}
