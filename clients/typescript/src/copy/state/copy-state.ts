import {errorFor} from "../../errors.js";
import type {AppliedOperation} from "../../generated/responses.js";
import type {Json} from "../../json.js";
import type {CrdtType} from "../../resolution.js";
import {checkLimits} from "../values/limits.js";
import {Maybe, segmentsOf} from "../values/tree.js";
import {Holds, pathsHeldBy} from "./holds.js";
import type {Rejection, Update} from "./messages.js";
import {CopyKind, Rules, rulesOf} from "./operations.js";
import {applyPatch, diff, Patch, PatchMismatch} from "./patch.js";
import {PendingEdit, PendingEdits, ReplayedEdit} from "./pending-edits.js";

const MAX_PENDING_EDITS = 10_000;
const MAX_OPERATIONS = 9999;

/** What an edit began with, and what has happened to the copy since. */
export interface OpenDraft {
  began: Maybe;
  cursor: string|undefined;
  /** The fields that other edits of the copy have changed. */
  changed: Holds;
  /** The paths of rejected and marked edits. */
  undone: Holds;
}

/** What an update did to the copy's own edits. */
export interface Outcome {
  decidedCount: number;
  /** Present if pending edits were rejected. `edits` has the operations of each. */
  rejected?: {rejection: Rejection, edits: AppliedOperation[][]};
}

/** What a copy knows: the hub's value at a cursor, and the edits that this value lacks. It has no I/O and no clock. */
export class CopyState {
  confirmed: Maybe;
  cursor: string|undefined;
  /** Set once a patch did not fit, until the whole value arrives. */
  needsWhole = false;
  /** The number of the newest edit. */
  newest = 0;
  private readonly rules: Rules;
  private readonly edits = new PendingEdits();
  private readonly drafts = new Set<OpenDraft>();
  private preview: Maybe;
  /** A counter or a set applies its pending operations only when it is read. */
  private isPreviewStale = false;

  constructor(readonly key: string, readonly kind: CopyKind) {
    this.rules = rulesOf(kind);
  }

  /** The confirmed value with a preview of the pending edits. */
  get shown(): Json {
    if (this.isPreviewStale) {
      this.preview =
          this.rules.apply?.(this.orEmpty(this.confirmed), this.pending.flatMap(edit => edit.operations ?? []));
      this.isPreviewStale = false;
    }
    return this.orEmpty(this.preview);
  }

  get pending(): readonly PendingEdit[] {
    return this.edits.all;
  }

  /** Whether all edits up to `n` have an outcome. */
  isDecided(n: number): boolean {
    return (this.pending[0]?.n ?? Infinity) > n;
  }

  orEmpty(value: Maybe): Json {
    return value === undefined ? this.rules.empty : value;
  }

  replay(): Iterable<ReplayedEdit> {
    return this.edits.replay();
  }

  operationsOf({edit, began, edited}: ReplayedEdit): AppliedOperation[] {
    return edit.operations ?? this.rules.subtract?.(this.orEmpty(began), this.orEmpty(edited)) ?? [];
  }

  /** The caller must pass the draft to `dropDraft` in the end. */
  beginDraft(): OpenDraft {
    const began = this.rules.apply ? this.shown : this.preview;
    const draft = {began, cursor: this.cursor, changed: new Holds(), undone: new Holds()};
    this.drafts.add(draft);
    return draft;
  }

  dropDraft(draft: OpenDraft): void {
    this.drafts.delete(draft);
  }

  /** Adds the draft's edit, unless it changes nothing. Throws if no hub would accept it. */
  commit(draft: OpenDraft, edited: Json, now: number): void {
    const {rules} = this;
    const subject = `the ${this.kind} "${this.key}"`;
    if (!rules.fits(edited)) throw new TypeError(`the value of ${subject} must be ${rules.shape}`);
    if (rules.subtract) checkLimits(subject, edited);
    const operations = rules.subtract?.(this.orEmpty(draft.began), edited);
    if (operations && operations.length > MAX_OPERATIONS) {
      throw new RangeError(`the edit of ${subject} has more than ${MAX_OPERATIONS} operations; make several edits`);
    }
    const patch = operations ? undefined : diff(this.orEmpty(draft.began), edited);
    if ((operations ?? patch)?.length === 0) return;
    // Only the hub knows the size of the merged document.
    for (const step of patch ?? []) checkLimits(subject, step.new ?? null, segmentsOf(step.path).length);
    if (this.pending.length >= MAX_PENDING_EDITS) {
      throw new RangeError(`the copy of "${this.key}" has ${MAX_PENDING_EDITS} unsent edits; await copy.flush() first`);
    }
    if (operations && rules.apply) return this.addOperations(draft, operations, now);
    this.addPatch(draft, patch && draft.began !== undefined ? patch : diff(draft.began, edited), edited, now);
  }

  /** Throws a `PatchMismatch` if the patch does not fit, and a `HubError` if the type does not. */
  receive({cursor, patch, reset, crdtType, decided = 0, rejection}: Update): Outcome {
    if (crdtType) this.checkType(crdtType);
    try {
      this.confirmed = applyPatch(reset ? undefined : this.confirmed, patch);
    } catch (error) {
      this.needsWhole = true;
      throw error;
    }
    this.needsWhole &&= !reset;
    this.cursor = cursor;
    return this.decide(decided, rejection);
  }

  /** Removes the edits up to `n`, and undoes the rejected ones. */
  decide(n: number, rejection: Rejection|undefined): Outcome {
    const outcome: Outcome = {decidedCount: 0};
    const rejectedPaths = [];
    const last = Math.max(n, rejection?.n ?? 0);
    for (let taken; (taken = this.edits.takeUpTo(last));) {
      outcome.decidedCount++;
      if (!rejection || taken.edit.n < rejection.first || taken.edit.n > rejection.n) continue;
      outcome.rejected ??= {rejection, edits: []};
      outcome.rejected.edits.push(this.operationsOf(taken));
      // The edits that built on a marked edit were marked with it.
      if (!taken.edit.followsRejected) rejectedPaths.push(taken.edit.paths);
    }
    if (outcome.rejected) {
      const undone = this.edits.markFollowers(rejectedPaths.flat());
      for (const draft of this.drafts) draft.undone.add(undone);
    }
    if (this.rules.apply) {
      this.isPreviewStale = true;
    } else {
      this.preview = this.edits.holds.overlay(this.confirmed, this.preview);
    }
    return outcome;
  }

  private addOperations({cursor: base}: OpenDraft, operations: AppliedOperation[], madeAt: number): void {
    this.preview = this.rules.apply?.(this.shown, operations);
    const edit = {n: ++this.newest, base, madeAt, operations, patch: [], paths: [], followsRejected: false};
    this.edits.add({...edit, form: "operations"}, undefined, undefined);
  }

  private addPatch(draft: OpenDraft, patch: Patch, edited: Json, madeAt: number): void {
    const fields = this.fieldsChanged(draft.began, edited, patch);
    const isPatch = this.kind === "document" || this.pending.at(-1)?.form === "patch" || draft.changed.overlaps(fields);
    const paths = isPatch ? pathsHeldBy(patch, draft.began) : fields;
    const followsRejected = isPatch && draft.undone.overlaps(paths);
    const form = isPatch ? "patch" : "operations";
    this.edits.add(
        {n: ++this.newest, form, base: draft.cursor, madeAt, patch, paths, followsRejected}, draft.began, edited);
    for (const other of this.drafts) other.changed.add(fields);
    if (followsRejected) return;
    this.preview = this.preview === draft.began ? edited : this.previewOf(patch, paths, edited);
  }

  /** The paths that an edit's operations would overwrite. */
  private fieldsChanged(began: Maybe, edited: Json, patch: Patch): string[] {
    if (this.kind !== "map") return [""];
    const steps = began === undefined ? diff({}, edited) : patch;
    return steps.map(step => step.path.split("/", 2).join("/"));
  }

  /** Shows an edit whose draft began with an older value. */
  private previewOf(patch: Patch, paths: readonly string[], edited: Json): Maybe {
    try {
      return applyPatch(this.preview, patch);
    } catch (error) {
      if (!(error instanceof PatchMismatch)) throw error;
      return Holds.of(paths).overlay(this.preview, edited);
    }
  }

  private checkType(type: CrdtType): void {
    if (this.rules.types.includes(type)) return;
    const detail = `the key is a ${type}, not a ${this.kind}; open a copy of that type`;
    const problem = {type: "about:blank", title: "Conflict", status: 409, code: "type_mismatch", detail} as const;
    throw errorFor(problem, `the copy of "${this.key}"`);
  }
}
