import {abortable} from "../../abort.js";
import type {Api} from "../../api.js";
import {StoreError} from "../../errors.js";
import {Json, stringify} from "../../json.js";
import {parse} from "../../json-parser.js";
import {isNode} from "../../platform/node-modules.js";
import {rulesOf} from "../state/operations.js";
import {openBrowserLog} from "./browser-log.js";
import {openFolderLog} from "./folder-log.js";
import type {AnyOwner, StoreOwner} from "./format.js";
import {canonicalName, LocalStore} from "./local-store.js";
import type {OpenedLog} from "./log.js";
import {readContents} from "./reading.js";
import {KeyCreation, StoredSession} from "./stored-session.js";

export interface Storing {
  /** A folder in Node, and a name in a browser. */
  store: string;
  initial: unknown;
  create: KeyCreation;
}

/** Opens a copy from its store. It takes the store over from this program's copies that are closing. */
export async function openStoredSession(
    api: Api, owner: StoreOwner, {store, initial, create}: Storing,
    signal: AbortSignal|undefined): Promise<StoredSession> {
  const rules = rulesOf(owner.kind);
  const value = initial === undefined ? undefined : parse(stringify(initial), true);
  if (value !== undefined && !rules.fits(value)) {
    throw new TypeError(`the initial value of the ${owner.kind} "${owner.key}" must be ${rules.shape}`);
  }
  return inTurnOf(store, signal, async local => {
    const session = await restoreSession(api, owner, store, value, create);
    local.add(session);
    await session.open(signal);
    return session;
  });
}

/** Runs `open` in the store's turn, once this program's closing copies and collections have released the store. */
export function inTurnOf<T>(
    store: string, signal: AbortSignal|undefined, open: (local: LocalStore) => Promise<T>): Promise<T> {
  if (typeof store !== "string" || store === "") throw new TypeError("the store must be a string that is not empty");
  return LocalStore.inTurn(canonicalName(store), signal, async local => {
    await abortable(Promise.all(local.leaving.map(session => session.handOver())), signal);
    return open(local);
  });
}

export function openLog(store: string, owner: AnyOwner): Promise<OpenedLog> {
  return isNode() ? openFolderLog(store, owner) : openBrowserLog(store, owner);
}

/** Restores a copy from its store, without connecting it. */
export async function restoreSession(
    api: Api, owner: StoreOwner, store: string, initial: Json|undefined, create: KeyCreation): Promise<StoredSession> {
  let opened: OpenedLog|undefined;
  try {
    opened = await openLog(store, owner);
    const contents = await readContents(opened, owner);
    const isBlank = contents.progress.cursor === undefined && contents.edits.size === 0;
    if (isBlank && initial !== undefined) contents.confirmed = initial;
    return new StoredSession(api, owner, opened.log, contents, create);
  } catch (cause) {
    await opened?.log.close();
    if (cause instanceof StoreError) throw cause;
    throw new StoreError("io_error", `cannot open the store "${store}" of "${owner.key}": ${String(cause)}`, {cause});
  }
}
