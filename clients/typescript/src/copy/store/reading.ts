// Turns a store's records back into a copy's state.

import {StoreError} from "../../errors.js";
import {parse} from "../../json-parser.js";
import type {PolicyMessage} from "../state/messages.js";
import {applyPatch, Step} from "../state/patch.js";
import type {Maybe} from "../values/tree.js";
import type {LogData} from "./catalog.js";
import {checkOwner, EarlierId, FORMAT_VERSION, newerVersion} from "./format.js";
import type {Progress, RefusedEdit, StoredEdit, StoreOwner, StoreRecord} from "./format.js";
import type {OpenedLog} from "./log.js";

/** The largest limit that a swarm can have. It applies until the hub has named the swarm's own. */
const MAX_VALUE_BYTES = 8 * 1024 * 1024;

/** What a store holds after some of its records. */
export class Contents {
  confirmed: Maybe;
  policy: Partial<PolicyMessage> = {valueBytes: MAX_VALUE_BYTES};
  progress: Progress = {newest: 0, sent: 0, decided: 0, revision: 0};
  /** By number, oldest first. */
  readonly edits = new Map<number, StoredEdit>();
  /** The value that the oldest edit's `from` starts at. */
  start: Maybe;
  readonly refused = new Map<string, RefusedEdit>();
  ids: readonly EarlierId[] = [];

  /** Throws if the record does not fit. */
  apply(record: StoreRecord): void {
    const {header, cursor, newest, sent, decided, revision} = record;
    if (![newest, sent, decided, revision].every(Number.isSafeInteger)) throw new TypeError("a number is missing");
    if (header) this.ids = [...header.earlierIds, {id: header.ownId, last: Infinity}];
    this.progress = {cursor, newest, sent, decided, revision};
    this.policy = record.policy ?? this.policy;
    this.confirmed = applyPatch(this.confirmed, record.patch ?? []);
    const taken = this.takeUpTo(decided);
    this.start = this.edits.size > 0 ? applyPatch(this.start, taken) : applyPatch(this.confirmed, record.start ?? []);
    // Edits of a counter or a set do not need `from`, and an existing store can hold a stale patch there.
    for (const edit of record.edits ?? []) this.edits.set(edit.n, edit.operations ? {...edit, from: []} : edit);
    for (const marks of record.marks ?? []) Object.assign(this.edits.get(marks.n) as StoredEdit, marks);
    for (const edit of record.refused ?? []) this.refused.set(edit.id, edit);
    for (const id of record.discarded ?? []) this.refused.delete(id);
  }

  /** Returns the steps of the removed edits. */
  private takeUpTo(decided: number): Step[] {
    const patches = [];
    for (const {n, from, patch} of this.edits.values()) {
      if (n > decided) break;
      patches.push(from, patch);
      this.edits.delete(n);
    }
    return patches.flat();
  }
}

export interface Replayed {
  /** If the log is damaged, it can have a part of the first unreadable record. */
  contents: Contents;
  readableCount: number;
  isDamaged: boolean;
}

/** Throws a `StoreError` if the log is not the owner's, or is a newer client's. */
export function replay(label: string, {records, isDamaged = false}: LogData, owner: StoreOwner): Replayed {
  const contents = new Contents();
  const unreadable = records.findIndex((json, index) => {
    try {
      const record = parse(json, true) as unknown as StoreRecord;
      if (index === 0) checkHeader(label, record, owner);
      contents.apply(record);
      return record.index !== index;
    } catch (error) {
      if (error instanceof StoreError) throw error;
      return true;
    }
  });
  if (unreadable < 0) return {contents, readableCount: records.length, isDamaged};
  return {contents, readableCount: unreadable, isDamaged: true};
}

/** Returns undefined if the first record is missing or unreadable. */
export function ownerIn([first = ""]: readonly string[]): StoreOwner|undefined {
  try {
    return (parse(first, true) as unknown as StoreRecord).header?.owner;
  } catch {
    return undefined;
  }
}

/** Throws like {@link replay}, and also if the store is damaged. A damaged store is repaired first. */
export async function readContents(opened: OpenedLog, owner: StoreOwner): Promise<Contents> {
  const {log} = opened;
  const {contents, readableCount, isDamaged} = replay(log.label, opened, owner);
  if (opened.isBorrowed) {
    contents.edits.clear();
    contents.refused.clear();
    return isDamaged ? new Contents() : contents;
  }
  if (!isDamaged) return contents;
  const place = await log.setAside(readableCount);
  throw new StoreError(
      "damaged",
      `${log.label} is damaged, so edits of "${owner.key}" may be missing; ` +
          `the damaged data was copied to ${place}; open the copy again to continue with the readable part`);
}

function checkHeader(label: string, {header}: StoreRecord, owner: StoreOwner): void {
  if (!header) throw new TypeError("the header is missing");
  if (header.version > FORMAT_VERSION) throw newerVersion(label);
  checkOwner(label, header.owner, owner);
}
