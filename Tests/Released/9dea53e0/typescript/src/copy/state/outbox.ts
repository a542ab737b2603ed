import {stringify} from "../../json.js";
import {utf8Length} from "../../platform/utf8.js";
import type {CopyState} from "./copy-state.js";
import type {EditRequest, Opening, OperationsEdit, PatchEdit} from "./messages.js";
import {diff, Patch} from "./patch.js";
import type {ReplayedEdit} from "./pending-edits.js";

const MAX_BATCH_EDITS = 100;
const MAX_BATCH_BYTES = 1024 * 1024;
/** With these statuses, the hub refuses a whole request for one of its edits. */
const UNACCEPTABLE = [400, 413, 422];

/** What to do after a refusal: send another request, reconnect, reject the request's only edit, or stop the copy. */
export type Remedy = "resend"|"reconnect"|"reject"|"fail";

/** Decides when a copy sends which of its pending edits. It has no I/O and no clock. */
export class Outbox {
  /** Whether the hub has opened the copy on the current stream. */
  isOpen = false;
  private sent = 0;
  /** The next request waits until this edit is decided. */
  private accepted = 0;
  /** The edits up to this number are sent one at a time. */
  private aloneUpTo = 0;
  /** Set from `stale_base` until a request succeeds. */
  private omitsBase = false;

  constructor(private readonly state: CopyState) {}

  get hasRequest(): boolean {
    return this.isOpen && (this.state.pending[0]?.n ?? 0) > this.accepted;
  }

  opening(): Opening {
    const {cursor, needsWhole} = this.state;
    const sent = this.state.isDecided(this.sent) ? undefined : this.sent;
    return {cursor, whole: needsWhole || undefined, sent};
  }

  noteOpened(): void {
    this.isOpen = true;
    this.accepted = 0;
  }

  /** Returns the oldest pending edits, and counts them as sent. `now` is by the clock that timed the edits. */
  request(now: number): EditRequest {
    const {state} = this;
    const oldest = state.pending[0];
    if (!oldest) return {edits: []};
    const hasBase = oldest.form === "patch" && !this.omitsBase;
    const limit = oldest.n <= this.aloneUpTo ? 1 : MAX_BATCH_EDITS;
    const edits: EditRequest["edits"] = [];
    let bytes = 0;
    for (const replayed of state.replay()) {
      const {edit, began} = replayed;
      if (edit.form !== oldest.form) break;
      const from = () => edit === oldest ? diff(hasBase ? state.confirmed : undefined, began) : edit.from;
      const message = edit.form === "patch" ? this.asPatch(replayed, from()) : this.asOperations(replayed, now);
      bytes += utf8Length(stringify(message));
      if (edits.length > 0 && bytes > MAX_BATCH_BYTES) break;
      edits.push(message);
      this.sent = Math.max(this.sent, edit.n);
      if (edits.length === limit) break;
    }
    return {base: hasBase ? state.cursor : undefined, edits};
  }

  noteAccepted(n: number): void {
    this.accepted = n;
    this.omitsBase = false;
  }

  /** Takes an error that the same request would get again. */
  noteRefusal({base, edits}: EditRequest, status: number, code: string): Remedy {
    if (code === "unknown_copy") return "reconnect";
    if (code === "stale_base" && base !== undefined) {
      this.omitsBase = true;
      return "resend";
    }
    const last = edits.at(-1);
    if (!last || !UNACCEPTABLE.includes(status)) return "fail";
    if (edits.length === 1) return "reject";
    this.aloneUpTo = last.n;
    return "resend";
  }

  private asPatch({edit: {n, patch, followsRejected}}: ReplayedEdit, from: Patch): PatchEdit {
    const flags = {
      followsRejected: followsRejected || undefined,
      overwrites: this.state.kind !== "document" || undefined
    };
    return {n, patch, from: from.length > 0 ? from : undefined, ...flags};
  }

  private asOperations(replayed: ReplayedEdit, now: number): OperationsEdit {
    const {n, base, madeAt} = replayed.edit;
    return {n, ops: this.state.operationsOf(replayed), base, ageMs: Math.max(0, Math.round(now - madeAt))};
  }
}
