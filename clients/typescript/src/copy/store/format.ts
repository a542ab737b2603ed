// The records of a store, which are the same in a folder and in IndexedDB. See docs/internals/CopyStores.md.

import {StoreError} from "../../errors.js";
import type {AppliedOperation, ErrorCode} from "../../generated/responses.js";
import type {PatchStep} from "../state/line-steps.js";
import type {PolicyMessage} from "../state/messages.js";
import type {CopyKind} from "../state/operations.js";
import type {Patch} from "../state/patch.js";
import type {PendingEdit} from "../state/pending-edits.js";

export const FORMAT_VERSION = 1;

/** The edits of one rejection, which a store keeps until you discard them. */
export interface RefusedEdit {
  /** Pass it to `copy.discardRefused`. */
  readonly id: string;
  /** With `outcome_unknown`, the hub may have applied the edits. */
  readonly code: ErrorCode;
  readonly detail: string;
  /** Pass it to `state.settle`. It is undefined if the hub has not kept the edits. */
  readonly conflictId?: number;
  /** The change of a document. */
  readonly patch?: readonly Readonly<PatchStep>[];
  /** The change of a counter, set, map or register. */
  readonly operations?: readonly AppliedOperation[];
}

export interface StoreOwner {
  swarm: string|undefined;
  agent: string;
  key: string;
  kind: CopyKind;
}

/** `key` is the prefix. `agent` is empty if the collection was opened without one. */
export interface CollectionOwner extends Omit<StoreOwner, "kind"> {
  kind: "collection";
}

export type AnyOwner = StoreOwner|CollectionOwner;

/** The ID of an earlier opening, and the number of its last edit. */
export interface EarlierId {
  id: string;
  last: number;
}

/** `madeAt` is by the wall clock. */
export type StoredEdit = Omit<PendingEdit, "continuesRun">;
/** The fields of an edit that can change while it is pending. */
export type EditMarks = Pick<StoredEdit, "n"|"base"|"followsRejected"|"isContested">;

/** Each record has all of these. */
export interface Progress {
  cursor?: string;
  /** The numbers of the last edits that were made, sent and decided. */
  newest: number;
  sent: number;
  decided: number;
  /** The revision of the last update under the ID of the oldest pending edit, or 0. */
  revision: number;
}

export interface Header {
  version: number;
  owner: StoreOwner;
  earlierIds: readonly EarlierId[];
  /** The ID of all later edits. */
  ownId: string;
}

/** The changes since the previous record. The first record has a header, and starts from nothing. */
export interface StoreRecord extends Progress {
  /** The record's position in the log, from 0. */
  index: number;
  header?: Header;
  policy?: Partial<PolicyMessage>;
  /** Changes the confirmed value. */
  patch?: Patch;
  /** If no earlier edit is still pending, leads from the confirmed value to the start of the first edit. */
  start?: Patch;
  edits?: StoredEdit[];
  marks?: EditMarks[];
  refused?: RefusedEdit[];
  discarded?: string[];
}

/**
 * Any collection may take the store of another, which is only a cache.
 * @param label Names the store.
 */
export function checkOwner(label: string, stored: AnyOwner, expected: AnyOwner): void {
  if (stored.kind === "collection" && expected.kind === "collection") return;
  if (stored.kind === "collection" || expected.kind === "collection") throw otherKind(label, expected);
  if ((["swarm", "agent", "key", "kind"] as const).every(field => stored[field] === expected[field])) return;
  const owner = `the ${stored.kind} "${stored.key}" of the agent "${stored.agent}" in the swarm "${stored.swarm}"`;
  throw new StoreError("other_copy", `${label} belongs to ${owner}; give each copy its own store`);
}

/** A copy has found the store of a collection, or the reverse. */
export function otherKind(label: string, {kind}: AnyOwner): StoreError {
  const [found, wanted] = kind === "collection" ? ["copy", "collection"] : ["collection", "copy"];
  return new StoreError("other_copy", `${label} belongs to a ${found}; give the ${wanted} its own store`);
}

export function newerVersion(label: string): StoreError {
  return new StoreError("newer_version", `${label} was written by a newer client; upgrade the moaiflow package`);
}
