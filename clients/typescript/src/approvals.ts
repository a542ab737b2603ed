// What proposals and questions have in common: the writes that a decision applies.

import type {Api} from "./api.js";
import {PreparedWrites} from "./documents/writes.js";
import type {Write} from "./generated/requests.js";
import type {PreparedChange} from "./transactions/types.js";

/** A change from `state.prepare`, or a list of writes and checks. */
export type Approval = PreparedChange|ReadonlyArray<Write>;

/** @internal */
export function approvalItems(api: Api, approval: Approval): ReadonlyArray<Write> {
  if (Array.isArray(approval)) return approval.map(item => prepareItem(api, item));
  const {writes, checks} = Object(approval) as Partial<PreparedChange>;
  // The hub explains what is wrong with any other value.
  return writes && checks ? [...writes, ...checks] : approval as ReadonlyArray<Write>;
}

/** A document write gets its floats back, as in a batch. */
function prepareItem(api: Api, item: Write): Write {
  const isDocumentWrite = item?.merge !== undefined || item?.edits !== undefined;
  return isDocumentWrite ? new PreparedWrites<[Write]>(api, [item]).writes[0] : item;
}

/**
 * Passes the hub's warning about a new proposal or question to `onWarning`, and returns the response.
 * @internal
 */
export function logWarning<T extends {warning?: string}>(api: Api, response: T): T {
  if (response.warning) api.transport.warn(response.warning);
  return response;
}
