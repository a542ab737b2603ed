import type {Api} from "../../api.js";
import {StoreError} from "../../errors.js";
import {stringify} from "../../json.js";
import {parse} from "../../json-parser.js";
import {isNode} from "../../platform/node-modules.js";
import {rulesOf} from "../state/operations.js";
import {openBrowserLog} from "./browser-log.js";
import {openFolderLog} from "./folder-log.js";
import type {StoreOwner} from "./format.js";
import type {OpenedLog} from "./log.js";
import {readContents} from "./reading.js";
import {KeyCreation, StoredSession} from "./stored-session.js";

/**
 * Restores a copy from its store, without connecting it.
 * @param store A folder in Node, and a name in a browser.
 */
export async function restoreSession(
    api: Api, owner: StoreOwner, store: string, initial: unknown, create: KeyCreation): Promise<StoredSession> {
  if (typeof store !== "string" || store === "") throw new TypeError("the store must be a string that is not empty");
  const rules = rulesOf(owner.kind);
  const value = initial === undefined ? undefined : parse(stringify(initial), true);
  if (value !== undefined && !rules.fits(value)) {
    throw new TypeError(`the initial value of the ${owner.kind} "${owner.key}" must be ${rules.shape}`);
  }
  let opened: OpenedLog|undefined;
  try {
    opened = await (isNode() ? openFolderLog(store) : openBrowserLog(store, owner));
    const contents = await readContents(opened, owner);
    const isBlank = contents.progress.cursor === undefined && contents.edits.size === 0;
    if (isBlank && value !== undefined) contents.confirmed = value;
    return new StoredSession(api, owner, opened.log, contents, create);
  } catch (cause) {
    await opened?.log.close();
    if (cause instanceof StoreError) throw cause;
    throw new StoreError("io_error", `cannot open the store "${store}" of "${owner.key}": ${String(cause)}`, {cause});
  }
}
