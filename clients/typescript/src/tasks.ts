import {Api, CLEANUP, paginate, paginateBack, pathOfLease, split} from "./api.js";
import {answerItems} from "./approvals.js";
import {PreparedWrites} from "./documents/writes.js";
import {errorFor, hasCode, HubError, TaskExpiredError, TaskNotCompletedError} from "./errors.js";
import type {Completion, NewTask} from "./generated/requests.js";
import type {Problem, TaskClaim, TaskCompletion, TaskEvent} from "./generated/responses.js";
import type {TaskRecord, TaskState, TaskTransition} from "./generated/responses.js";
import type {Json} from "./json.js";
import type {ReadOptions, WaitOptions, WriteOptions} from "./options.js";
import type {QuestionOptions} from "./questions.js";
import type {Fields, Result} from "./route-types.js";
import {noteCompletion, settleEdits} from "./running-handlers.js";
import {currentTraceContext} from "./tracing.js";
import {runTransaction} from "./transactions/transact.js";
import type {CompleteWithOptions, TransactionFunction} from "./transactions/types.js";

/** A task's id, its number, its name, or "PLAN/NAME". */
export type TaskReference = string|number;

/** A task that this agent holds. The type of its payload is not checked. */
export interface ClaimedTask<Payload = Json> extends Omit<TaskClaim, "payload"> {
  payload: Payload;
}

export type ClaimOptions = Fields<"POST ~/tasks/claim", "steps"|"brief">;
export type TakeOptions = Fields<"POST ~/tasks/{task}/claim">;
export type CompletionOutcome = TaskCompletion|HubError;
export type FailOptions = Fields<"POST ~/tasks/{task}/fail", "token"|"reason">;
export type PruneOptions = Fields<"POST ~/prune", "endedBy">;
/** @internal */
export type CompletionClaim = NonNullable<Fields<"POST ~/tasks/complete">["claim"]>;

export interface CompletionAsk {
  /** A question to a person, which is asked atomically with the completion. */
  ask?: QuestionOptions&{question: string};
}

/** The numbers of removed items. */
export interface PruneReport {
  tasks: number;
  /** Questions and proposals. */
  questions: number;
}

const FINISHED: readonly TaskState[] = ["completed", "dead", "cancelled"];

const pathOf = (task: TaskReference) => ({task: typeof task === "number" ? String(task) : task});

/** Reads the task list. */
export class TaskReader {
  /** @internal */
  protected readonly api: Api;

  /** @internal */
  constructor(api: Api) {
    this.api = api;
  }

  /** Returns a task, or undefined if it is unknown or expired. With `waitMs`, first waits for the task to finish. */
  async get(task: TaskReference, options: WaitOptions = {}): Promise<TaskRecord|undefined> {
    try {
      return await this.wait(task, options);
    } catch (error) {
      if (!hasCode(error, "unknown_task")) throw error;
      if (error instanceof TaskExpiredError) this.api.transport.warn(error.message);
      return undefined;
    }
  }

  /**
   * Returns the result of a completed task. With `waitMs`, first waits for the task to finish. Otherwise it rejects,
   * with a `TaskNotCompletedError`, a `TaskExpiredError` or `unknown_task`. The type `T` is not checked.
   */
  async result<T = Json>(task: TaskReference, options: WaitOptions = {}): Promise<T> {
    const found = await this.wait(task, options);
    if (found.state !== "completed") throw new TaskNotCompletedError(found);
    return (found.result ?? null) as T;
  }

  /** Lists the changes of a task, newest first. */
  history(task: TaskReference, {signal}: ReadOptions = {}): AsyncIterable<TaskEvent> {
    return paginateBack(
        query => this.api.call("GET ~/tasks/{task}/history", {path: pathOf(task), query}, {signal}),
        page => page.events);
  }

  /** Returns the root causes that block a task. */
  blockers(task: TaskReference, {signal}: ReadOptions = {}): Promise<Result<"GET ~/tasks/{task}/blockers">> {
    return this.api.call("GET ~/tasks/{task}/blockers", {path: pathOf(task)}, {signal});
  }

  /** Returns a task's steps, waits and children. */
  steps(task: TaskReference, {signal}: ReadOptions = {}): Promise<Result<"GET ~/tasks/{task}/steps">> {
    return this.api.call("GET ~/tasks/{task}/steps", {path: pathOf(task)}, {signal});
  }

  /** Lists tasks, oldest first. You can filter by `state` or by `plan`, but not by both. */
  list({state, plan, signal}: ReadOptions&{state?: TaskState, plan?: string} = {}): AsyncIterable<TaskRecord> {
    return paginate(
        page => this.api.call("GET ~/tasks", {query: {...page, state, plan}}, {signal}), page => page.tasks);
  }

  private wait(task: TaskReference, options: WaitOptions): Promise<TaskRecord> {
    const {signal} = options;
    const ask = (waitMs?: number) =>
        this.api.call("GET ~/tasks/{task}", {path: pathOf(task), query: {waitMs}}, {signal, waitMs});
    return this.api.poll(options, ask, found => FINISHED.includes(found.state));
  }
}

/** Adds, claims and finishes tasks as one agent. A call with an ended lease rejects with a `LeaseLostError`. */
export class Tasks extends TaskReader {
  /** @internal */
  constructor(api: Api, private readonly agentId: string) {
    super(api);
  }

  async add(payload: unknown, options: Fields<"POST ~/tasks", "payload"|"leaseMs"> = {}): Promise<TaskRecord> {
    const [call, fields] = split(options);
    const body = {traceContext: currentTraceContext(), ...fields, payload, agentId: this.agentId};
    return this.api.call("POST ~/tasks", {body}, call);
  }

  /** Adds several tasks atomically, and returns their ids. `dependsOn` can refer to another task's `name`. */
  async addPlan(tasks: readonly NewTask[], options: Fields<"POST ~/tasks/plan", "tasks"> = {}): Promise<string[]> {
    const [call, fields] = split(options);
    const traceContext = currentTraceContext();
    const body = {...fields, tasks: tasks.map(task => ({traceContext, ...task})), agentId: this.agentId};
    const added = await this.api.call("POST ~/tasks/plan", {body}, call);
    return added.tasks.map(task => task.id);
  }

  /** Changes a task that no agent holds. A null clears a field. After a step, a new payload needs `forget`. */
  async update(task: TaskReference, changes: Fields<"PATCH ~/tasks/{task}">): Promise<TaskRecord> {
    const [call, fields] = split(changes);
    return this.api.call("PATCH ~/tasks/{task}", {path: pathOf(task), body: {...fields, agentId: this.agentId}}, call);
  }

  /**
   * Claims up to `count` tasks, the most urgent first. With `waitMs`, waits for at least one. An aborted claim releases
   * any task that the hub had already granted, without using up an attempt.
   */
  async claim<Payload = Json>(options: ClaimOptions = {}): Promise<Array<ClaimedTask<Payload>>> {
    return (await this.claimWithOutlook<Payload>(options)).tasks;
  }

  /** @internal */
  async claimWithOutlook<Payload>(options: Fields<"POST ~/tasks/claim">):
      Promise<{tasks: Array<ClaimedTask<Payload>>, awaitsOwnFiles: boolean, awaitsLimits: boolean}> {
    const [call, fields] = split(options);
    const parts = (waitMs?: number) => ({body: {...fields, brief: true, waitMs, agentId: this.agentId}});
    const giveBack = ({tasks}: {tasks: TaskClaim[]}) => this.giveBack(tasks);
    const ask = (waitMs?: number) => this.api.acquire("POST ~/tasks/claim", parts, {...call, waitMs}, giveBack);
    const {tasks, outlook} = await this.api.poll(options, ask, claimed => claimed.tasks.length > 0);
    const awaitsOwnFiles = outlook?.fileHolder === this.agentId;
    return {tasks: tasks as Array<ClaimedTask<Payload>>, awaitsOwnFiles, awaitsLimits: Boolean(outlook?.limited)};
  }

  /** Claims one particular task, which must be ready. An aborted call releases it. */
  async take<Payload = Json>(task: TaskReference, options: TakeOptions = {}): Promise<ClaimedTask<Payload>> {
    const [call, fields] = split(options);
    const parts = () => ({path: pathOf(task), body: {...fields, agentId: this.agentId}});
    const claimed = await this.api.acquire("POST ~/tasks/{task}/claim", parts, call, taken => this.giveBack([taken]));
    return claimed as ClaimedTask<Payload>;
  }

  /** Restarts a lease. */
  async renew(token: string, options: TakeOptions = {}): Promise<Result<"POST ~/tasks/{task}/renew">> {
    const [call, fields] = split(options);
    const parts = {path: pathOfLease(token), body: {...fields, token, agentId: this.agentId}};
    return this.api.call("POST ~/tasks/{task}/renew", parts, {...call, isUrgent: true});
  }

  /**
   * Completes a task. Its `result`, `writes`, `tasks`, `messages` and `ask` take effect atomically, and only once per
   * token. If one of the `checks` fails, it rejects with `check_failed`, and you still hold the task. In a worker, it
   * first waits for the handler's edits.
   */
  async complete(token: string, options: Fields<"POST ~/tasks/{task}/complete", "token"|"ask">&CompletionAsk = {}):
      Promise<TaskCompletion> {
    const [call, fields] = split(options);
    const prepared = new PreparedWrites(this.api, fields.writes);
    const body = {...fields, writes: prepared.writes, ask: this.askOf(fields), token, agentId: this.agentId};
    const parts = {path: pathOfLease(token), body};
    const sent = settleEdits(token, call.signal).then(() => this.api.call("POST ~/tasks/{task}/complete", parts, call));
    noteCompletion(token, sent.then(() => true));
    const completed = await sent;
    prepared.remember(completed.keys);
    return completed;
  }

  /**
   * Runs `change` like `state.transact`, and commits its writes with the task's completion. Its return value becomes
   * the task's result, and is returned. In a worker, the handler can return `change` instead.
   */
  completeWith<T>(token: string, change: TransactionFunction<T>, options: CompleteWithOptions = {}): Promise<T> {
    const {messages, signal} = options;
    return runTransaction(this.api, "completion", change, options, async ({writes, checks, result}, additions) => {
      await this.complete(token, {...additions, result, writes, checks, messages, signal});
      return result;
    });
  }

  /** Completes up to 1,000 tasks in one request. Returns the result or the error of each, in order. */
  async completeMany(completions: ReadonlyArray<Omit<Completion, "ask">&CompletionAsk>, options: WriteOptions = {}):
      Promise<CompletionOutcome[]> {
    for (const {token} of completions) await settleEdits(token, options.signal);
    return (await this.completeAndClaim(completions, undefined, options)).outcomes;
  }

  /**
   * The claim follows the completions in the same commit, even if they fail.
   * @internal
   */
  async completeAndClaim(
      completions: ReadonlyArray<Omit<Completion, "ask">&CompletionAsk>, claim: CompletionClaim|undefined,
      options: WriteOptions): Promise<{outcomes: CompletionOutcome[], tasks: TaskClaim[]}> {
    const prepared = completions.map(completion => new PreparedWrites(this.api, completion.writes));
    const items = completions.map((each, index) => ({...each, writes: prepared[index]?.writes, ask: this.askOf(each)}));
    const body = {completions: items, claim, agentId: this.agentId};
    const sent = this.api.call("POST ~/tasks/complete", {body}, options);
    completions.forEach(({token}, index) => noteCompletion(token, sent.then(({results}) => !results[index]?.error)));
    const {results, tasks = []} = await sent;
    const outcomes = results.map(({error, ...completed}, index) => {
      prepared[index]?.remember(completed.keys);
      return error ? errorFor(error as Problem, `completing task ${completed.id}`) : completed as TaskCompletion;
    });
    return {outcomes, tasks};
  }

  /** Reports a failed attempt. The task is retried after `afterMs`, unless `retry` is false or no attempt is left. */
  async fail(token: string, reason: string, options: FailOptions = {}): Promise<TaskTransition> {
    const [call, fields] = split(options);
    const parts = {path: pathOfLease(token), body: {...fields, token, reason, agentId: this.agentId}};
    return this.api.call("POST ~/tasks/{task}/fail", parts, call);
  }

  /** Gives a task back without using up an attempt. With `afterMs`, it is ready again only after that time. */
  async release(token: string, options: Fields<"POST ~/tasks/{task}/release", "token"> = {}): Promise<TaskTransition> {
    const {afterMs, ...call} = options;
    const parts = {path: pathOfLease(token), body: {token, afterMs, agentId: this.agentId}};
    return this.api.call("POST ~/tasks/{task}/release", parts, call);
  }

  /**
   * Makes a dead or cancelled task ready again, with all its attempts. It keeps its steps, except the step that `forget`
   * names and all later ones.
   */
  requeue(task: TaskReference, options: Fields<"POST ~/tasks/{task}/requeue"> = {}): Promise<TaskTransition> {
    const [call, fields] = split(options);
    const parts = {path: pathOf(task), body: {...fields, agentId: this.agentId}};
    return this.api.call("POST ~/tasks/{task}/requeue", parts, call);
  }

  /** Cancels a task and its children, and withdraws its questions and proposals. Its holder loses the lease. */
  cancel(task: TaskReference, options: WriteOptions = {}): Promise<TaskTransition> {
    return this.api.call("POST ~/tasks/{task}/cancel", {path: pathOf(task), body: {agentId: this.agentId}}, options);
  }

  /** Takes a task from its holder and clears its assignee, so that any agent can claim it. */
  unassign(task: TaskReference, options: WriteOptions = {}): Promise<TaskTransition> {
    return this.api.call("POST ~/tasks/{task}/unassign", {path: pathOf(task), body: {agentId: this.agentId}}, options);
  }

  /** Adds a note, which later claims of the task include. */
  addNote(task: TaskReference, text: string, options: WriteOptions = {}): Promise<TaskTransition> {
    const parts = {path: pathOf(task), body: {text, agentId: this.agentId}};
    return this.api.call("POST ~/tasks/{task}/notes", parts, options);
  }

  /** With `questions: true`, also removes the questions and proposals that had ended, and returns both counts. */
  prune<Asked extends boolean>(endedBy: Date|string, options: PruneOptions&{questions: Asked}):
      Promise<Asked extends true? PruneReport : number>;
  /** Removes the finished tasks that ended by a time, but dead tasks only with `dead`. Returns the count. */
  prune(endedBy: Date|string, options?: PruneOptions): Promise<number>;
  async prune(endedBy: Date|string, options: PruneOptions&{questions?: boolean} = {}): Promise<PruneReport|number> {
    const [call, {questions: withQuestions, ...fields}] = split(options);
    const body = {endedBy, dryRun: fields.dryRun, agentId: this.agentId};
    const idempotencyKey = call.idempotencyKey && `${call.idempotencyKey}/questions`;
    const {tasks} = await this.api.call("POST ~/prune", {body: {...fields, ...body}}, call);
    // This comes second, because a dead task keeps its proposals.
    const pruned = withQuestions && await this.api.call("POST ~/questions/prune", {body}, {...call, idempotencyKey});
    return pruned ? {tasks, questions: pruned.questions} : tasks;
  }

  private askOf({ask}: CompletionAsk): Completion["ask"] {
    return ask && {...ask, onAnswer: answerItems(this.api, ask.onAnswer)};
  }

  private async giveBack(tasks: readonly TaskClaim[]): Promise<void> {
    const releases = tasks.map(task => this.release(task.lease.token, CLEANUP));
    // One failure must not end the wait for the other releases.
    await Promise.allSettled(releases);
    await Promise.all(releases);
  }
}
