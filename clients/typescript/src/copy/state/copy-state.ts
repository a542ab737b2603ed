import {errorFor} from "../../errors.js";
import type {AppliedOperation} from "../../generated/responses.js";
import type {Json} from "../../json.js";
import type {CrdtType} from "../../resolution.js";
import {checkDepth, SizeGauge} from "../values/limits.js";
import {offsetAt} from "../values/offsets.js";
import {applySplices, Splices} from "../values/splices.js";
import {withText} from "../values/texts.js";
import {Maybe, segmentsOf, valueAt} from "../values/tree.js";
import {AppendEnds} from "./append-ends.js";
import {Holds, pathsHeldBy} from "./holds.js";
import {LatestRun} from "./latest-run.js";
import type {EditRules, Rejection, Update} from "./messages.js";
import {CopyKind, Rules, rulesOf} from "./operations.js";
import {applyPatch, diff, inverseOf, Patch, soleTextStep, Step, textStep, tryPatch, withTypedSteps} from "./patch.js";
import {PendingEdit, PendingEdits, ReplayedEdit, WithdrawnEdit} from "./pending-edits.js";
import {Policy} from "./policy.js";
import type {Previews} from "./previews.js";
import {RunEnd} from "./run-end.js";
import {Showing, ShownValue} from "./shown-value.js";
import {partsOf} from "./update-parts.js";

const MAX_PENDING_EDITS = 10_000;
const MAX_OPERATIONS = 9999;

const previewsOf = (edits: WithdrawnEdit[]) => edits.flatMap(edit => edit.preview ?? []);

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
  corrections?: Correction[];
}

/** A change of a shown document that no other author has made: rejected edits are undone, or marked ones appear. */
export interface Correction {
  lastEdit: number;
  isUndo: boolean;
  before: Maybe;
  after: Maybe;
}

/** An edit that the copy has recorded. */
export interface Committed {
  n: number;
  /** How the shown value has changed, if the edit's patch says that. */
  steps?: Patch;
}

/** Text to add to the string at `path`. `pattern` is that path with `*` for each list index. */
export interface Append {
  path: string;
  pattern: string;
  text: string;
  newRun: boolean;
}

/** How an append differs from an editor's other insertions. */
interface AppendTraits {
  rules: EditRules;
  continues: boolean;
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
  private readonly size = new SizeGauge();
  private readonly runEnd = new RunEnd();
  private readonly latestRun = new LatestRun();
  private readonly appendEnds = new AppendEnds();
  private readonly view: ShownValue;
  /** A counter or a set applies its pending operations only when it is read. */
  private isStale = false;

  constructor(readonly key: string, readonly kind: CopyKind) {
    this.rules = rulesOf(kind);
    this.view = new ShownValue(this.edits, kind === "document", (before, after) => this.diff(before, after));
  }

  /** The confirmed value with the pending edits. */
  get shown(): Json {
    return this.orEmpty(this.shownOrAbsent);
  }

  get shownOrAbsent(): Maybe {
    if (this.isStale) {
      this.view.visible =
          this.rules.apply?.(this.orEmpty(this.confirmed), this.pending.flatMap(edit => edit.operations ?? []));
      this.isStale = false;
    }
    return this.view.visible;
  }

  get pending(): readonly PendingEdit[] {
    return this.edits.all;
  }

  get previews(): Previews {
    return this.edits.previews;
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
    const began = this.rules.apply ? this.shown : this.view.visible;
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
  commit(draft: OpenDraft, edited: Json, now: number, exact?: Patch, append?: AppendTraits): Committed|undefined {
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
    return this.addToRefusedRun(exact, now, append?.rules) ?? this.addPatch(draft, steps, edited, now, append);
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

  /** Keeps the next edit from joining a refused run. */
  endRun(): void {
    this.latestRun.end();
  }

  /** Like `commit`, for an append. The path must have a string, or room for one. */
  commitAppend({path, pattern, text, newRun}: Append, now: number): Committed|undefined {
    if (newRun) {
      this.appendEnds.forget(path);
      this.latestRun.end();
    }
    if (text === "") return undefined;
    const draft = this.beginDraft();
    this.dropDraft(draft);
    const current = valueAt(draft.began, path);
    const exists = typeof current === "string";
    const end = this.appendEnds.offsetIn(path, now);
    const step = {path, at: exists ? end ?? offsetAt(current, current.length) : 0, old: "", new: text};
    const edited = exists ? applyPatch(draft.began, [step]) as Json : withText(draft.began, path, text);
    if (this.kind !== "document") return this.commit(draft, edited, now);
    const rules: EditRules = {[pattern]: "text"};
    this.policy.noteRules(rules);
    const committed =
        this.commit(draft, edited, now, exists ? [step] : undefined, {rules, continues: end !== undefined});
    if (committed?.steps?.length) this.appendEnds.noteAppend(step, now);
    return committed;
  }

  /**
   * Shows a store's value and edits in a new copy.
   * @param start The value that the first edit's `from` starts at.
   */
  restore(confirmed: Maybe, start: Maybe, edits: readonly PendingEdit[]): void {
    this.confirmed = confirmed;
    for (const edit of edits) this.policy.noteRules(edit.rules);
    this.view.restore(confirmed, start, edits, this.policy.isTyped);
    this.isStale = this.rules.apply !== undefined;
  }

  /**
   * Throws a `PatchMismatch` if the patch does not fit, and a `HubError` if the type does not.
   * @param now By the clock that times the edits.
   */
  receive(update: Update, now: number): Outcome {
    const {cursor, reset, crdtType, policy} = update;
    if (crdtType) this.checkType(crdtType);
    const parts = partsOf(update);
    const result = this.patched(reset ? undefined : this.confirmed, parts.flatMap(part => part.patch));
    this.needsWhole &&= !reset;
    this.cursor = cursor;
    if (policy) this.policy = new Policy(policy, this.policy);
    const outcomes = parts.map(({patch, decided = 0, rejection}, index) => {
      const before = this.confirmed;
      this.confirmed = index === parts.length - 1 ? result : applyPatch(before, patch);
      return this.advance(decided, rejection, before, reset ? undefined : patch, now);
    });
    return {
      decidedCount: outcomes.reduce((sum, each) => sum + each.decidedCount, 0),
      rejected: outcomes.find(each => each.rejected)?.rejected,
      steps: this.kind === "document" ? outcomes.flatMap(each => each.steps ?? []) : undefined,
      corrections: outcomes.flatMap(each => each.corrections ?? []),
    };
  }

  /** Removes the edits up to `n` without an update, and undoes the rejected ones. */
  decide(n: number, rejection: Rejection|undefined, now: number): Outcome {
    return this.advance(n, rejection, this.confirmed, [], now);
  }

  private patched(value: Maybe, patch: Patch): Maybe {
    try {
      return applyPatch(value, patch);
    } catch (error) {
      this.needsWhole = true;
      throw error;
    }
  }

  private get subject(): string {
    return `the ${this.kind} "${this.key}"`;
  }

  /** @param patch Leads from `before` to the confirmed value, if it is given. */
  private advance(n: number, rejection: Rejection|undefined, before: Maybe, patch: Patch|undefined, now: number):
      Outcome {
    const {edits} = this;
    const isRejected = (edit: PendingEdit) => rejection && rejection.first <= edit.n && edit.n <= rejection.n;
    const rejected = rejection && this.describeRejected(rejection);
    const taken = edits.takeUpTo(Math.max(n, rejection?.n ?? 0));
    // The edits that built on a marked edit were marked with it.
    const undone = taken.filter(edit => (isRejected(edit) || edit.isContested) && !edit.followsRejected);
    const marked = undone.length > 0 ? edits.markFollowers(undone.flatMap(edit => edit.paths)) : [];
    for (const draft of this.drafts) draft.undone.add([...undone, ...marked].flatMap(edit => edit.paths));
    const outcome = {decidedCount: taken.length, rejected};
    if (this.kind !== "document") {
      this.size.noteChange(undefined);
      this.isStale = this.rules.apply !== undefined;
      if (!this.isStale) this.view.visible = edits.holds.overlay(this.confirmed, this.view.visible);
      return outcome;
    }
    if (rejected && rejection.code === "merge_conflict") this.latestRun.noteConflict(rejection.n, now);
    // The author can type another key before the hub rejects the followers of a contested edit.
    if (undone.some(edit => edit.isContested)) this.latestRun.noteConflict(marked.at(-1)?.n ?? 0, now);
    const accepted = taken.filter(edit => !isRejected(edit));
    this.runEnd.passContest(accepted.at(-1)?.preview, edits);
    const foreign = taken.length === 0 && patch ? withTypedSteps(patch, this.policy.isTyped) :
                                                  this.foreignSteps(before, previewsOf(accepted));
    const previewCount = edits.previews.count;
    const moved = foreign.flatMap(step => edits.previews.movePast(step, this.policy.isTyped) ?? []);
    const hasCollided = edits.previews.count < previewCount;
    const undoing = inverseOf(previewsOf([...taken.filter(isRejected), ...marked]));
    const released = [...taken, ...marked].flatMap(edit => edit.preview || edit.followsRejected ? [] : edit.paths);
    const shown = this.view.visible;
    const steps = this.view.showUpdate(this.confirmed, moved, {undoing, released, hasCollided});
    this.size.noteChange(steps);
    this.runEnd.noteUpdate(steps);
    this.appendEnds.noteUpdate(steps);
    return {...outcome, steps, corrections: this.correctionsOf(shown, taken, rejected && undoing)};
  }

  /** @param undoing Takes back the previews, if edits were rejected. */
  private correctionsOf(before: Maybe, taken: PendingEdit[], undoing: Patch|undefined): Correction[] {
    const lastEdit = taken.at(-1)?.n ?? 0;
    const undone = undoing?.length ? tryPatch(before, undoing) : undefined;
    if (undone) return [{lastEdit, isUndo: true, before, after: undone.value}];
    const hasMarked = !undoing && taken.some(edit => edit.followsRejected);
    return hasMarked ? [{lastEdit, isUndo: false, before, after: this.view.visible}] : [];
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
    const foreign = this.diff(expected ? expected.value : before, this.confirmed);
    // This equal value shares its parts with the pending edits, so later comparisons skip them.
    if (expected && foreign.length === 0) this.confirmed = expected.value;
    return foreign;
  }

  private addOperations({cursor: base}: OpenDraft, operations: AppliedOperation[], madeAt: number): Committed {
    this.show({visible: this.rules.apply?.(this.shown, operations), previewed: undefined});
    const edit = {n: ++this.newest, base, madeAt, operations, patch: [], paths: [], followsRejected: false};
    this.edits.add({...edit, form: "operations"}, undefined, undefined);
    return {n: edit.n};
  }

  /** Returns undefined unless an editor's steps belong to a refused run. */
  private addToRefusedRun(exact: Patch|undefined, madeAt: number, rules: EditRules|undefined): Committed|undefined {
    const typed = soleTextStep(exact);
    const absorbed = typed && this.latestRun.absorb(typed, this.view.visible, madeAt);
    if (!absorbed) return undefined;
    const {began, step, edited} = absorbed;
    const edit = {n: ++this.newest, base: this.cursor, madeAt, patch: [step], paths: pathsHeldBy([step], began), rules};
    this.edits.add(
        {...edit, form: "patch", followsRejected: true, continuesRun: true}, began, edited, this.policy.isTyped);
    this.runEnd.noteEdit([]);
    return {n: edit.n, steps: []};
  }

  private addPatch(draft: OpenDraft, found: Patch, edited: Json, madeAt: number, append?: AppendTraits): Committed {
    const {began} = draft;
    const {visible} = this.view;
    const isDocument = this.kind === "document";
    const {patch, moved, continuesRun} =
        this.runEnd.place(found, this.diff(began, visible), this.policy.isTyped, append?.continues);
    const fields = this.fieldsChanged(began, edited, patch);
    const isPatch = isDocument || this.pending.at(-1)?.form === "patch" || draft.changed.overlaps(fields);
    const paths = isPatch ? pathsHeldBy(patch, began) : fields;
    const followsRejected = isPatch && draft.undone.overlaps(paths);
    const showing = followsRejected ? undefined : this.view.withEdit(began, edited, moved, paths);
    if (showing) this.show(showing);
    const steps = showing ? showing.steps : [];
    const edit = {n: ++this.newest, base: draft.cursor, madeAt, patch, paths, followsRejected, continuesRun};
    const form = isPatch ? "patch" : "operations";
    this.edits.add(
        {...edit, form, preview: showing?.preview, rules: append?.rules}, began, edited, this.policy.isTyped);
    for (const other of this.drafts) other.changed.add(fields);
    const typed = soleTextStep(patch);
    if (isDocument && typed && this.policy.isTyped(typed.path)) {
      this.latestRun.noteEdit(edit.n, typed, edited, steps?.[0]?.at === this.runEnd.offset);
    } else {
      this.latestRun.end();
    }
    if (isDocument) this.runEnd.noteEdit(steps ?? []);
    this.appendEnds.noteEdit(steps ?? this.diff(visible, this.view.visible));
    return {n: edit.n, steps};
  }

  /** Throws if the value is too large. */
  private show(showing: Showing): void {
    this.size.admit(this.subject, this.policy.valueBytes, this.shown, this.orEmpty(showing.visible), showing.steps);
    this.view.show(showing);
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
