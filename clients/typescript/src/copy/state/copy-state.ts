import {errorFor} from "../../errors.js";
import type {AppliedOperation} from "../../generated/responses.js";
import type {Json} from "../../json.js";
import type {CrdtType} from "../../resolution.js";
import {checkDepth, SizeGauge} from "../values/limits.js";
import {applySplices, Splices} from "../values/splices.js";
import {withText} from "../values/texts.js";
import {Maybe, segmentsOf, valueAt} from "../values/tree.js";
import {Holds, pathsHeldBy} from "./holds.js";
import type {Rejection, Update} from "./messages.js";
import {movePatch} from "./moving.js";
import {CopyKind, Rules, rulesOf} from "./operations.js";
import {applyPatch, diff, Patch, soleTextStep, Step, textStep, tryPatch} from "./patch.js";
import {PendingEdit, PendingEdits, ReplayedEdit} from "./pending-edits.js";
import {Policy} from "./policy.js";
import {RunEnd} from "./run-end.js";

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
  rejected?: {rejection: Rejection, edits: Array<{n: number, operations: AppliedOperation[]}>};
  /** How the shown value of a document has changed. */
  steps?: Patch;
}

/** An edit that the copy has recorded. */
export interface Committed {
  n: number;
  /** How the shown value has changed, if the edit's patch says that. */
  steps?: Patch;
}

/** What a copy knows: the hub's value at a cursor, and the edits that this value lacks. It has no I/O and no clock. */
export class CopyState {
  confirmed: Maybe;
  cursor: string|undefined;
  /** Set once a patch did not fit, until the whole value arrives. */
  needsWhole = false;
  /** The number of the newest edit. */
  newest = 0;
  policy = new Policy();
  private readonly rules: Rules;
  private readonly edits = new PendingEdits();
  private readonly drafts = new Set<OpenDraft>();
  private readonly size: SizeGauge;
  private readonly runEnd = new RunEnd();
  /** The confirmed value with the previews of the pending edits. */
  private previewed: Maybe;
  /** The same, except at the paths that edits without a preview hold. */
  private visible: Maybe;
  /** A counter or a set applies its pending operations only when it is read. */
  private isStale = false;

  constructor(readonly key: string, readonly kind: CopyKind) {
    this.rules = rulesOf(kind);
    this.size = new SizeGauge(key);
  }

  /** The confirmed value with the pending edits. */
  get shown(): Json {
    return this.orEmpty(this.shownOrAbsent);
  }

  get shownOrAbsent(): Maybe {
    if (this.isStale) {
      this.visible =
          this.rules.apply?.(this.orEmpty(this.confirmed), this.pending.flatMap(edit => edit.operations ?? []));
      this.isStale = false;
    }
    return this.visible;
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

  /** The value that the oldest pending edit's draft began with. */
  get oldestBegan(): Maybe {
    return this.edits.oldestBegan;
  }

  diff(before: Maybe, after: Maybe): Step[] {
    return diff(before, after, this.policy.isTyped);
  }

  operationsOf({edit, began, edited}: ReplayedEdit): AppliedOperation[] {
    return edit.operations ?? this.rules.subtract?.(this.orEmpty(began), this.orEmpty(edited)) ?? [];
  }

  /** The caller must pass the draft to `dropDraft` in the end. */
  beginDraft(): OpenDraft {
    const began = this.rules.apply ? this.shown : this.visible;
    const draft = {began, cursor: this.cursor, changed: new Holds(), undone: new Holds()};
    this.drafts.add(draft);
    return draft;
  }

  dropDraft(draft: OpenDraft): void {
    this.drafts.delete(draft);
  }

  /**
   * Adds the draft's edit. Returns undefined if it changes nothing, and throws if the hub would not accept it.
   * @param exact An editor's steps, which take the place of the diff.
   */
  commit(draft: OpenDraft, edited: Json, now: number, exact?: Patch): Committed|undefined {
    const {rules, subject} = this;
    if (!rules.fits(edited)) throw new TypeError(`the value of ${subject} must be ${rules.shape}`);
    if (rules.subtract) checkDepth(subject, edited);
    const operations = rules.subtract?.(this.orEmpty(draft.began), edited);
    if (operations && operations.length > MAX_OPERATIONS) {
      throw new RangeError(`the edit of ${subject} has more than ${MAX_OPERATIONS} operations; make several edits`);
    }
    const patch = operations ? undefined : exact ?? this.diff(this.orEmpty(draft.began), edited);
    if ((operations ?? patch)?.length === 0) return undefined;
    for (const step of patch ?? []) checkDepth(subject, step.new ?? null, segmentsOf(step.path).length);
    if (this.pending.length >= MAX_PENDING_EDITS) {
      throw new RangeError(`the copy of "${this.key}" has ${MAX_PENDING_EDITS} unsent edits; await copy.flush() first`);
    }
    if (operations && rules.apply) return this.addOperations(draft, operations, now);
    const steps = patch && draft.began !== undefined ? patch : this.diff(draft.began, edited);
    return this.addPatch(draft, steps, edited, now);
  }

  /** Like `commit`, for splices of `text`, which the copy shows at `path`. A typed text keeps their exact offsets. */
  commitSplices(path: string, text: string, splices: Splices, now: number): Committed|undefined {
    const changing = splices.filter(splice => text.slice(splice.start, splice.end) !== splice.text);
    if (changing.length === 0) return undefined;
    const draft = this.beginDraft();
    this.dropDraft(draft);
    if (this.kind !== "document" || !this.policy.isTyped(path) || typeof valueAt(draft.began, path) !== "string") {
      return this.commit(draft, withText(draft.began, path, applySplices(text, changing)), now);
    }
    // In descending order, no step shifts the next one.
    const steps = changing.reverse().map(splice => textStep(path, text, splice));
    return this.commit(draft, applyPatch(draft.began, steps) as Json, now, steps);
  }

  /** Throws a `PatchMismatch` if the patch does not fit, and a `HubError` if the type does not. */
  receive({cursor, patch, reset, crdtType, decided = 0, rejection, policy}: Update): Outcome {
    if (crdtType) this.checkType(crdtType);
    const before = this.confirmed;
    try {
      this.confirmed = applyPatch(reset ? undefined : before, patch);
    } catch (error) {
      this.needsWhole = true;
      throw error;
    }
    this.needsWhole &&= !reset;
    this.cursor = cursor;
    if (policy) this.policy = new Policy(policy);
    return this.advance(decided, rejection, before, reset ? undefined : patch);
  }

  /** Removes the edits up to `n` without an update, and undoes the rejected ones. */
  decide(n: number, rejection: Rejection|undefined): Outcome {
    return this.advance(n, rejection, this.confirmed, []);
  }

  private get subject(): string {
    return `the ${this.kind} "${this.key}"`;
  }

  /** @param patch Leads from `before` to the confirmed value, if it is given. */
  private advance(n: number, rejection: Rejection|undefined, before: Maybe, patch: Patch|undefined): Outcome {
    const {edits} = this;
    const isRejected = (edit: PendingEdit) => rejection && rejection.first <= edit.n && edit.n <= rejection.n;
    const rejected = rejection && this.describeRejected(rejection);
    const wasHeld = !edits.holds.isEmpty;
    const taken = edits.takeUpTo(Math.max(n, rejection?.n ?? 0));
    // The edits that built on a marked edit were marked with it.
    const undone = taken.filter(edit => (isRejected(edit) || edit.isContested) && !edit.followsRejected);
    if (undone.length > 0) {
      const paths = edits.markFollowers(undone.flatMap(edit => edit.paths));
      for (const draft of this.drafts) draft.undone.add(paths);
    }
    const outcome = {decidedCount: taken.length, rejected};
    if (this.kind !== "document") {
      this.size.noteChange(undefined);
      this.isStale = this.rules.apply !== undefined;
      if (!this.isStale) this.visible = edits.holds.overlay(this.confirmed, this.visible);
      return outcome;
    }
    const accepted = taken.flatMap(edit => isRejected(edit) ? [] : edit.preview ?? []);
    const foreign = taken.length === 0 && patch ? patch : this.foreignSteps(before, accepted);
    const steps = this.showForeign(foreign, wasHeld || undone.length > 0);
    this.size.noteChange(steps);
    this.runEnd.noteUpdate(steps);
    return {...outcome, steps};
  }

  private describeRejected(rejection: Rejection): Outcome["rejected"] {
    const isRejected = ({n}: PendingEdit) => rejection.first <= n && n <= rejection.n;
    const operations = new Map<number, AppliedOperation[]>();
    for (const replayed of this.rules.subtract ? this.replay() : []) {
      if (replayed.edit.n > rejection.n) break;
      if (isRejected(replayed.edit)) operations.set(replayed.edit.n, this.operationsOf(replayed));
    }
    const edits = this.pending.filter(isRejected).map(({n}) => ({n, operations: operations.get(n) ?? []}));
    return edits.length > 0 ? {rejection, edits} : undefined;
  }

  private foreignSteps(before: Maybe, accepted: Patch): Patch {
    const expected = tryPatch(before, accepted);
    return this.diff(expected ? expected.value : before, this.confirmed);
  }

  /**
   * Moves the previews, and returns how the shown value changes.
   * @param hasOtherChanges Whether the shown value may also change because edits were undone or have released paths.
   */
  private showForeign(foreign: Patch, hasOtherChanges: boolean): Patch {
    const {edits, visible} = this;
    const moved = foreign.map(step => edits.movePast(step, this.policy.isTyped));
    const isExact = !hasOtherChanges && edits.holds.isEmpty;
    if (edits.all.length === 0) {
      this.previewed = this.visible = this.confirmed;
      return isExact ? moved : this.diff(visible, this.visible);
    }
    const applied = isExact ? tryPatch(this.previewed, moved) : undefined;
    this.previewed = applied ? applied.value : edits.withPreviews(this.confirmed);
    this.visible = edits.holds.overlay(this.previewed, visible);
    return applied ? moved : this.diff(visible, this.visible);
  }

  private addOperations({cursor: base}: OpenDraft, operations: AppliedOperation[], madeAt: number): Committed {
    this.show(this.rules.apply?.(this.shown, operations), undefined);
    const edit = {n: ++this.newest, base, madeAt, operations, patch: [], paths: [], followsRejected: false};
    this.edits.add({...edit, form: "operations"}, undefined, undefined);
    return {n: edit.n};
  }

  private addPatch(draft: OpenDraft, found: Patch, edited: Json, madeAt: number): Committed {
    const {began} = draft;
    const isDocument = this.kind === "document";
    const continuesRun = isDocument && this.runEnd.isContinuedBy(this.moveToShown(began, found) ?? []);
    const step = soleTextStep(found);
    const patch = step && continuesRun && this.policy.isTyped(step.path) ? [{...step, continues: true}] : found;
    const fields = this.fieldsChanged(began, edited, patch);
    const isPatch = isDocument || this.pending.at(-1)?.form === "patch" || draft.changed.overlaps(fields);
    const paths = isPatch ? pathsHeldBy(patch, began) : fields;
    const followsRejected = isPatch && draft.undone.overlaps(paths);
    const {steps, preview} =
        followsRejected ? {steps: [], preview: undefined} : this.showEdit(began, edited, patch, paths);
    const edit = {n: ++this.newest, base: draft.cursor, madeAt, patch, preview, paths, followsRejected, continuesRun};
    this.edits.add({...edit, form: isPatch ? "patch" : "operations"}, began, edited, this.policy.isTyped);
    for (const other of this.drafts) other.changed.add(fields);
    this.runEnd.noteEdit(steps ?? []);
    return {n: edit.n, steps};
  }

  /** Returns the steps that the edit has applied to the shown value, and its preview. */
  private showEdit(began: Maybe, edited: Json, patch: Patch, paths: string[]): {steps?: Patch, preview?: Patch} {
    const {visible, previewed} = this;
    const steps = this.moveToShown(began, patch);
    const applied = visible === began ? {value: edited} : steps && tryPatch(visible, steps);
    if (!steps || !applied) {
      this.show(Holds.of(paths).overlay(visible, edited), undefined);
      return {};
    }
    this.show(applied.value, steps);
    if (this.kind !== "document" || this.edits.holds.overlaps(paths)) return {steps};
    const next = previewed === visible ? applied : tryPatch(previewed, steps);
    if (next) this.previewed = next.value;
    return {steps, preview: next && steps};
  }

  /** Moves a draft's patch past what has changed while the draft was open. Returns undefined if they collide. */
  private moveToShown(began: Maybe, patch: Patch): Patch|undefined {
    let steps = patch;
    for (const step of this.diff(began, this.visible)) {
      const moved = movePatch(steps, step);
      if ("isRemoval" in moved) return undefined;
      steps = moved.local;
    }
    return steps;
  }

  /** Throws if the value is too large. */
  private show(value: Maybe, steps: Patch|undefined): void {
    this.size.admit(this.subject, this.policy.valueBytes, this.shown, this.orEmpty(value), steps);
    this.visible = value;
  }

  /** The paths that an edit's operations would overwrite. */
  private fieldsChanged(began: Maybe, edited: Json, patch: Patch): string[] {
    if (this.kind !== "map") return [""];
    const steps = began === undefined ? diff({}, edited) : patch;
    return steps.map(step => step.path.split("/", 2).join("/"));
  }

  private checkType(type: CrdtType): void {
    if (this.rules.types.includes(type)) return;
    const detail = `the key is a ${type}, not a ${this.kind}; open a copy of that type`;
    const problem = {type: "about:blank", title: "Conflict", status: 409, code: "type_mismatch", detail} as const;
    throw errorFor(problem, `the copy of "${this.key}"`);
  }
}
