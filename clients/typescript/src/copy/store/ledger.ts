// See "Stores" in docs/internals/CopyProtocol.md.

import type {AppliedOperation} from "../../generated/responses.js";
import type {Json} from "../../json.js";
import type {CopyState, Outcome} from "../state/copy-state.js";
import {revisionOf} from "../state/flushes.js";
import type {Rejection, Update} from "../state/messages.js";
import {rulesOf, textOf} from "../state/operations.js";
import type {Outbox} from "../state/outbox.js";
import type {PendingEdit} from "../state/pending-edits.js";
import {Policy} from "../state/policy.js";
import {childPath} from "../values/tree.js";
import type {EarlierId, RefusedEdit} from "./format.js";
import type {Contents} from "./reading.js";
import {describeRefused} from "./refused-edits.js";

/** The hub forgets an ID after 30 days. */
const MAY_BE_FORGOTTEN_MS = 29 * 24 * 3600 * 1000;

/** One moment by the monotonic clock that times the edits, and by the wall clock. */
export interface Moment {
  now: number;
  wallMs: number;
}

/** What a stored copy knows beyond its state: the IDs of its edits, and the refused ones. It has no I/O and no clock. */
export class Ledger {
  /** The IDs of earlier openings that have pending edits, oldest first. */
  earlierIds: EarlierId[] = [];
  /** The revision of the last update under the current ID. */
  revision = 0;
  /** Oldest first. The list is replaced when it changes. */
  refused: readonly RefusedEdit[];

  /** Restores `state` and `outbox`, which must be new. */
  constructor(
      readonly state: CopyState, readonly outbox: Outbox, public ownId: string, contents: Contents,
      {now, wallMs}: Moment) {
    const {cursor, newest, sent, revision} = contents.progress;
    const edits =
        [...contents.edits.values()].map(edit => ({...edit, madeAt: now - Math.max(0, wallMs - edit.madeAt)}));
    state.cursor = cursor;
    state.newest = newest;
    state.policy = new Policy(contents.policy);
    state.restore(contents.confirmed, contents.start, edits);
    outbox.sent = sent;
    for (const stored of contents.ids) {
      const last = Math.min(stored.last, newest);
      const oldest = edits.find(({n}) => n > (this.earlierIds.at(-1)?.last ?? 0));
      if (!oldest || oldest.n > last) continue;
      this.earlierIds.push({id: stored.id, last});
      if (now - oldest.madeAt >= MAY_BE_FORGOTTEN_MS) outbox.sent = Math.max(outbox.sent, last);
    }
    if (edits.length > 0) this.revision = revision;
    this.refused = [...contents.refused.values()];
    this.dropDrainedId();
  }

  /** The ID under which the copy is open. */
  get currentId(): string {
    return this.earlierIds[0]?.id ?? this.ownId;
  }

  /** Gives the edits after `last` a new ID. They must not have been sent. */
  renewId(id: string, last: number): void {
    if (last > (this.earlierIds.at(-1)?.last ?? -1)) this.earlierIds.push({id: this.ownId, last});
    this.ownId = id;
    this.outbox.sent = Math.min(this.outbox.sent, last);
    this.dropDrainedId();
  }

  /** Like `CopyState.receive`. After a restore, the hub knows edits of the current ID that the store lacks. */
  receive(update: Update, now: number): Outcome {
    const within = (n: number|undefined) => n && Math.min(n, this.outbox.last);
    const parts = update.parts?.map(part => ({...part, decided: within(part.decided)}));
    const rejection = this.rejectionIn(update);
    const initial = this.state.cursor === undefined ? this.state.confirmed : undefined;
    return this.noting(rejection, () => {
      const outcome = this.state.receive({...update, parts, rejection, decided: within(update.decided)}, now);
      if (initial !== undefined) this.orderAfterCreation(initial);
      this.revision = Number(revisionOf(update.cursor));
      return outcome;
    });
  }

  /** Like `CopyState.decide`. */
  decide(n: number, rejection: Rejection, now: number): Outcome {
    return this.noting(rejection, () => this.state.decide(n, rejection, now));
  }

  keep(refused: readonly RefusedEdit[]): void {
    const known = new Set(this.refused.map(edit => edit.id));
    this.refused = [...this.refused, ...refused.filter(edit => !known.has(edit.id))];
  }

  /** Returns whether the edit was there. */
  discard(id: string): boolean {
    const {length} = this.refused;
    this.refused = this.refused.filter(edit => edit.id !== id);
    return this.refused.length < length;
  }

  private rejectionIn({rejection, earlierRejection = 0}: Update): Rejection|undefined {
    const first = this.state.pending[0]?.n;
    if (!rejection || first === undefined) return undefined;
    const n = Math.min(rejection.n, this.outbox.last);
    if (earlierRejection > this.revision && first < rejection.first) {
      const detail = "the store was restored from a backup, and the hub no longer knows whether it applied this edit";
      return {first, n, code: "outcome_unknown", detail};
    }
    return rejection.first <= n ? {...rejection, n} : undefined;
  }

  private noting(rejection: Rejection|undefined, change: () => Outcome): Outcome {
    const {state} = this;
    const refused = rejection && describeRefused(state, this.currentId, rejection);
    const before = this.earlierIds.length > 0 && state.kind !== "document" ? [...state.pending] : [];
    const outcome = change();
    if (refused) this.keep([refused]);
    this.orderAfter(before.slice(0, outcome.decidedCount));
    this.dropDrainedId();
    return outcome;
  }

  /**
   * The key was created after the edits of its initial value, and would win over them. An edit has in effect seen the
   * hub's value wherever that still equals the initial one.
   */
  private orderAfterCreation(initial: Json): void {
    const {kind, confirmed, cursor, pending} = this.state;
    const {subtract} = rulesOf(kind);
    if (!subtract || confirmed === undefined) return;
    const unseen = new Set(subtract(initial, confirmed).map(targetOf));
    for (const edit of pending) {
      if (!targetsOf(edit).some(target => unseen.has(target))) edit.base = cursor;
    }
  }

  /** The hub would take the operations of a later ID as concurrent with the decided ones. */
  private orderAfter(decided: PendingEdit[]): void {
    const changed = new Set(decided.flatMap(targetsOf));
    if (changed.size === 0) return;
    for (const edit of this.state.pending) {
      if (edit.n > this.outbox.last && targetsOf(edit).some(target => changed.has(target)))
        edit.base = this.state.cursor;
    }
  }

  private dropDrainedId(): void {
    if (this.earlierIds[0] && this.state.isDecided(this.earlierIds[0].last)) {
      this.earlierIds.shift();
      this.revision = 0;
    }
    this.outbox.last = this.earlierIds[0]?.last ?? Infinity;
  }
}

/** The elements of a set, or the fields of a map, that an edit changes. */
function targetsOf({operations, paths}: PendingEdit): readonly string[] {
  return operations?.filter(({op}) => op !== "increment").map(targetOf) ?? paths;
}

function targetOf({element, field}: AppliedOperation): string {
  if (element !== undefined) return textOf(element);
  return field === undefined ? "" : childPath("", field);
}
