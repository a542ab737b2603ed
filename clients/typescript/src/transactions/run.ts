import type {Api} from "../api.js";
import {answerItems} from "../approvals.js";
import type {Draft} from "../copy/copy.js";
import {Drafting} from "../copy/values/drafting.js";
import {freeze, Frozen} from "../copy/values/frozen.js";
import {checkPointer} from "../copy/values/texts.js";
import {segmentsOf} from "../copy/values/tree.js";
import {MoaiFlowError} from "../errors.js";
import type {Check, Completion, NewTask, Write} from "../generated/requests.js";
import {stringify} from "../json.js";
import {parse} from "../json-parser.js";
import type {QuestionOptions} from "../questions.js";
import type {TaskOptions} from "../steps/types.js";
import {currentTraceContext} from "../tracing.js";
import {CallQueue} from "./call-queue.js";
import {ConsistentReads} from "./consistent-reads.js";
import {describePart, Fetched, KeyDraft} from "./key-draft.js";
import type {Path} from "./paths.js";
import type {DraftOptions, IncrementOptions, PartOptions, PreparedChange} from "./types.js";
import type {Transaction, TransactionFunction} from "./types.js";

/** What a transaction's commit is. Only a task's completion can ask a question, and an approval cannot add tasks. */
export type Purpose = "writes"|"completion"|"approval";

/** What a commit has beside its writes and checks. */
export interface Additions {
  ask?: Completion["ask"];
  tasks?: NewTask[];
}

/** One call of a transaction's function. */
export class TransactionRun implements Transaction {
  readonly additions: Additions = {};
  private readonly drafts = new Map<string, KeyDraft>();
  /** What `edit` has returned, by key and path. */
  private readonly handles = new Map<string, Draft<unknown>>();
  /** All keys share it, so that a part keeps its floats when it moves to another key. */
  private readonly drafting: Drafting;
  private readonly reads: ConsistentReads;
  private readonly calls: CallQueue;

  constructor(private readonly api: Api, private readonly purpose: Purpose, signal: AbortSignal) {
    this.drafting = new Drafting(api.transport.exactFloats);
    this.reads = new ConsistentReads(api, signal);
    this.calls = new CallQueue(signal);
  }

  /** The first error that keeps the run from committing. */
  get failure(): {error: unknown}|undefined {
    return this.calls.failure;
  }

  /** Calls the function, waits for the calls that it has not awaited, and returns what it has changed. */
  prepare<Result>(change: TransactionFunction<Result>): Promise<PreparedChange<Result>> {
    return this.calls.run(() => change(this), result => {
      const writes = [...this.drafts.values()].flatMap(draft => draft.write() ?? []);
      return {writes, checks: this.checks, result};
    });
  }

  /** Replaces the prepared writes of whole objects with edits. Returns undefined if no write has a shorter form. */
  shorten(writes: readonly Write[]): Write[]|undefined {
    const shortened = writes.map(write => this.draftOf(write.stateKey).shorten(write));
    return shortened.some((write, index) => write !== writes[index]) ? shortened : undefined;
  }

  read<T>(key: string, options: PartOptions = {}): Promise<Frozen<T>|undefined> {
    return this.calls.read(async () => {
      const draft = this.draftOf(key);
      const path = pathOf(options);
      await this.open([key], path);
      return this.frozen<T>(draft, path);
    });
  }

  readMany<T>(keys: readonly string[], options: PartOptions = {}): Promise<Array<Frozen<T>|undefined>> {
    // The caller may change its array before this call has its turn.
    const listed: string[]|undefined = Array.isArray(keys) ? [...keys] : undefined;
    return this.calls.read(async () => {
      if (!listed) throw new TypeError(`the keys must be an array, such as ["seats", "prices"], not ${String(keys)}`);
      const path = pathOf(options);
      await this.open(listed, path);
      return listed.map(key => this.frozen<T>(this.draftOf(key), path));
    });
  }

  edit<T>(key: string, options: DraftOptions<T> = {}): Promise<Draft<T>> {
    return this.write("edit", key, options, async (draft, path) => {
      await this.open([key], path);
      if (options.initial !== undefined) draft.initialize(path, options.initial);
      if (draft.valueAt(path) === undefined) {
        throw new MoaiFlowError(`cannot edit ${describePart(key, path)}, because it is absent; pass an initial value`);
      }
      return this.handleFor(key, draft, path) as Draft<T>;
    });
  }

  set(key: string, value: unknown, options: PartOptions = {}): Promise<void> {
    return this.write("set", key, options, async (draft, path) => {
      await this.open([key], path);
      draft.set(path, value);
    });
  }

  remove(key: string, options: PartOptions = {}): Promise<void> {
    return this.write("remove", key, options, async (draft, path) => {
      await this.open([key], path);
      draft.remove(path);
    });
  }

  append(key: string, value: unknown, options: PartOptions = {}): Promise<void> {
    return this.write("append", key, options, (draft, path) => draft.append(path, value));
  }

  increment(key: string, options: IncrementOptions = {}): Promise<void> {
    return this.write("increment", key, options, (draft, path) => {
      draft.increment(path, options.by ?? 1, {min: options.min ?? undefined, max: options.max ?? undefined});
    });
  }

  ask(question: string, options: QuestionOptions = {}): Promise<void> {
    return this.calls.write("ask", question, () => {
      if (this.purpose !== "completion") {
        throw new MoaiFlowError(
            "only a transaction that completes a task can ask a question; " +
            "return it from a handler, or pass it to tasks.completeWith");
      }
      if (this.additions.ask)
        throw new MoaiFlowError("a transaction can ask only one question; add a task for each other");
      this.additions.ask = {...options, question, onAnswer: answerItems(this.api, options.onAnswer)};
    });
  }

  addTask(payload: unknown, options: TaskOptions = {}): Promise<void> {
    const traceContext = currentTraceContext();
    return this.calls.write("addTask", "…", () => {
      if (this.purpose === "approval") {
        throw new MoaiFlowError("the change of an approval cannot add a task; add it after the decision");
      }
      // The payload may be part of a draft that changes later.
      (this.additions.tasks ??= []).push({traceContext, ...options, payload: parse(stringify(payload))});
    });
  }

  private get checks(): Check[] {
    return [...this.drafts.values()].flatMap(draft => draft.checks);
  }

  private write<T>(
      method: string, key: string, options: PartOptions,
      action: (draft: KeyDraft, path: Path) => T | Promise<T>): Promise<T> {
    return this.calls.write(method, key, () => action(this.draftOf(key), pathOf(options)));
  }

  private draftOf(key: string): KeyDraft {
    if (typeof key !== "string" || key === "") throw new TypeError("the state key must be a string that is not empty");
    const draft = this.drafts.get(key) ?? new KeyDraft(key, this.drafting);
    this.drafts.set(key, draft);
    return draft;
  }

  private async open(keys: readonly string[], path: Path): Promise<void> {
    const missing = [...new Set(keys)].flatMap(key => {
      const missingPath = this.draftOf(key).missingFor(path);
      return missingPath ? [{key, path: missingPath}] : [];
    });
    while (missing.length > 0) {
      const fetched = await this.reads.fetch(missing, this.checks);
      try {
        missing.splice(0, fetched.length).forEach(({key}, index) => this.draftOf(key).open(fetched[index] as Fetched));
      } catch (error) {
        // An earlier write does not fit the part and is lost, even if this read is abandoned.
        this.calls.fail(error);
        throw error;
      }
    }
  }

  private frozen<T>(draft: KeyDraft, path: Path): Frozen<T>|undefined {
    const value = draft.snapshot(path);
    return value === undefined ? undefined : freeze(value, this.api.transport.exactFloats) as Frozen<T>;
  }

  private handleFor(key: string, draft: KeyDraft, path: Path): Draft<unknown> {
    const name = JSON.stringify([key, path]);
    const get = (): unknown => draft.valueAt(path);
    const set = (value: unknown): void => {
      this.calls.checkNotEnded();
      draft.assign(path, value);
    };
    const handle =
        this.handles.get(name) ?? Object.seal(Object.defineProperty({}, "value", {get, set, enumerable: true}));
    this.handles.set(name, handle as Draft<unknown>);
    return handle as Draft<unknown>;
  }
}

function pathOf(options: PartOptions): Path {
  // `tx.remove(key, "/part")` would otherwise delete the whole key.
  if (typeof options !== "object" || options === null) {
    throw new TypeError(`the last argument must be an object, such as {path: "/steps"}, not ${String(options)}`);
  }
  const {path = ""} = options;
  checkPointer(path);
  return segmentsOf(path);
}
