import {abortable, after} from "../abort.js";
import {Api, pathOfLease} from "../api.js";
import {errorFor, hasCode, HubError, MoaiFlowError, NotAppliedError} from "../errors.js";
import type {ErrorCode, TaskStep} from "../generated/responses.js";
import {TaskDelay, TaskFailure} from "../job.js";
import {isWellFormed} from "../json.js";
import {currentFence} from "../lock-scope.js";
import {utf8Length} from "../platform/utf8.js";
import type {Fields} from "../route-types.js";
import type {RunningHandler} from "../running-handlers.js";
import type {ClaimedTask} from "../tasks.js";
import {outlastTokenProblems} from "../transport/token-retries.js";
import type {Delivery} from "../transport/transport.js";

const MAX_NAME_BYTES = 100;
// Lets another branch of the handler start its next step.
const YIELD_MS = 1;
// With several branches, a race between two waits must be decided first.
const BRANCHED_YIELD_MS = 20;

export type StepBody = Omit<Fields<"POST ~/tasks/{task}/steps", "token"|"name">, "signal"|"idempotencyKey"|"lease">;

/** One call of `step`, `spawn`, `wait`, `sleep` or `ask`. */
export interface StepCall<T> {
  name: string;
  kind: TaskStep["kind"];
  /** Whether a stored step of this name and kind stands for this call. By default, a finished one does. */
  reuses?(stored: TaskStep): boolean;
  /** Does the work, and posts the step. */
  perform(): Promise<TaskStep>;
  /** Turns the finished step into the call's result. */
  read(done: TaskStep): T|Promise<T>;
}

interface Waiter {
  resolve(step: TaskStep): void;
  reject(error: unknown): void;
}

/** The steps of one run of a handler. It decides which calls replay, and when to ask the hub for a suspension. */
export class StepRun {
  /** Whether the hub has restarted the task's attempt count. */
  hasProgressed = false;
  /** Set while the request for a suspension is open. It never rejects. */
  suspending: Promise<void>|undefined;
  private readonly stored = new Map<string, TaskStep>();
  /** For each step that has failed in an earlier run, the stored step that has handled its error. */
  private readonly storedHandlers = new Map<string, string>();
  private readonly usedNames = new Set<string>();
  /** The errors of the calls that have not succeeded since, by name. */
  private readonly failures = new Map<string, unknown>();
  /** The failed calls that had no concurrent call, each with a new step that has followed it. */
  private readonly handlers = new Map<string, string|undefined>();
  /** The work that keeps the task from being suspended. */
  private readonly activities = new Set<Promise<unknown>>();
  private readonly waiters = new Map<string, Waiter>();
  private phase: "running"|"ended"|"suspended" = "running";
  private openCalls = 0;
  private hasBranched = false;
  private cancelSuspension: (() => void)|undefined;
  private onSuspended: (() => void)|undefined;

  constructor(
      readonly api: Api, readonly task: ClaimedTask<unknown>, readonly handler: RunningHandler,
      private readonly controller: AbortController) {
    for (const step of task.steps ?? []) {
      if (["step", "spawn"].includes(step.kind) || isWait(step.kind)) this.stored.set(step.name, step);
      for (const failed of step.handles ?? [])
        this.storedHandlers.set(failed, this.storedHandlers.get(failed) ?? step.name);
    }
  }

  get isSuspended(): boolean {
    return this.phase === "suspended";
  }

  /** Settles like `body`, once the steps that it has left running are stored. A suspension resolves it at once. */
  async supervise(body: () => unknown): Promise<unknown> {
    const handling = new Promise((resolve, reject) => {
      this.onSuspended = () => resolve(undefined);
      Promise.resolve(body()).then(resolve, reject);
    });
    const [handled] = await Promise.allSettled([handling]);
    if (this.suspending) await this.suspending;
    if (this.isSuspended) return undefined;
    this.phase = "ended";
    this.cancelSuspension?.();
    // One branch of `Promise.all` can fail while the others are about to finish their steps.
    if (this.activities.size > 0) await Promise.allSettled(this.activities);
    if (handled.status === "rejected") throw this.finalError(handled.reason);
    return handled.value;
  }

  /** A task must not run again by itself once a step has handled the error of one that might then succeed. */
  private finalError(error: unknown): unknown {
    const [failed, step] = [...this.handlers].find(([, handler]) => handler !== undefined) ?? [];
    if (failed === undefined || error instanceof TaskDelay) return error;
    const reason = `not retried, because step '${step}' has handled the error of step '${failed}': ${String(error)}`;
    return Object.assign(new TaskFailure(reason, {retry: false}), {cause: error});
  }

  private noteSuccess(name: string): void {
    this.failures.delete(name);
    this.handlers.delete(name);
    if (this.stored.has(name) || this.phase !== "running") return;
    for (const [failed, handler] of this.handlers) this.handlers.set(failed, handler ?? name);
  }

  /** Never settles once the task is suspended. */
  call<T>(call: StepCall<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.play(call).then(
          value => this.isSuspended || resolve(value), (error: unknown) => this.isSuspended || reject(error));
    });
  }

  hasFailed(name: string): boolean {
    return this.failures.has(name);
  }

  /** First waits for the edits of this step, and for those outside any step. */
  async post(name: string, fields: StepBody): Promise<TaskStep> {
    await this.handler.edits.settle(this.controller.signal, step => step === undefined || step === name);
    const handles = [...this.handlers].flatMap(([failed, handler]) => failed === name || handler ? [] : [failed]);
    const parts = this.partsWith({...fields, name, handles: handles.length > 0 ? handles : undefined});
    const {step} = await this.send(delivery => this.api.call("POST ~/tasks/{task}/steps", parts, delivery));
    this.hasProgressed ||= !this.stored.has(name);
    return step;
  }

  partsWith<Body extends object>(fields: Body): {
    path: {task: string},
    body:
        Body&{
          token: string, agentId: string
        }
  } {
    const {token, agentId} = this.handler;
    return {path: pathOfLease(token), body: {...fields, token, agentId}};
  }

  /** Keeps trying for as long as the lease can last, so that finished work is not repeated. */
  async send<T>(request: (delivery: Delivery) => Promise<T>): Promise<T> {
    const {signal} = this.controller;
    const patienceMs = Math.max(this.api.transport.patienceMs, this.task.lease.leaseMs);
    try {
      return await outlastTokenProblems(patienceMs, signal, () => request({signal, patienceMs}));
    } catch (error) {
      if (hasCode(error, "lease_lost") && !this.handler.isFulfilled) this.controller.abort(error);
      throw error;
    }
  }

  private async play<T>(call: StepCall<T>): Promise<T> {
    const {name} = call;
    this.reserve(name);
    if (++this.openCalls > 1) this.hasBranched = true;
    try {
      while (this.suspending) await this.suspending;
      this.controller.signal.throwIfAborted();
      if (this.phase === "ended") throw endedError(name);
      const step = await this.whileActive(async () => this.begin(call));
      const done = step.state === "done" ? step : await this.awaitEnd(name);
      this.noteSuccess(name);
      return await this.whileActive(async () => call.read(done));
    } catch (error) {
      // A later run gets the same outcome of the question, so it cannot take another path.
      if (error instanceof NotAppliedError && error.step === name) throw error;
      this.usedNames.delete(name);
      this.failures.set(name, error);
      if (this.openCalls === 1 && !this.handlers.has(name)) this.handlers.set(name, undefined);
      throw error;
    } finally {
      this.openCalls--;
    }
  }

  private reserve(name: string): void {
    if (typeof name !== "string" || name === "" || !isWellFormed(name) || utf8Length(name) > MAX_NAME_BYTES) {
      throw this.refusal("invalid", String(name), `a step's name must be a string of 1 to ${MAX_NAME_BYTES} bytes`);
    }
    const {handler, step} = currentFence();
    if (handler === this.handler && step !== undefined) {
      throw this.refusal("invalid_step", name, `"${name}" is nested in the step "${step}"; call it after that step`);
    }
    if (this.usedNames.has(name)) {
      throw this.refusal(
          "invalid_step", name, `the name "${name}" is used twice in one run; give each step its own name`);
    }
    this.usedNames.add(name);
  }

  private replay({name, kind, reuses = step => step.state === "done"}: StepCall<unknown>): TaskStep|undefined {
    const stored = this.stored.get(name);
    if (!stored || stored.kind === kind) return stored && reuses(stored) ? stored : undefined;
    const detail = `"${name}" was stored with the kind ${stored.kind}, and now has the kind ${kind}`;
    throw this.refusal("step_changed", name, `${detail}; rename it, or requeue the task with forget`);
  }

  private begin(call: StepCall<unknown>): TaskStep|Promise<TaskStep> {
    const stored = this.replay(call);
    if (isWait(call.kind) && stored?.state !== "done") this.checkMayWait(call.name);
    const handler = stored || isWait(call.kind) ? undefined : this.storedHandlers.get(call.name);
    if (handler === undefined) return stored ?? call.perform();
    const detail =
        `"${call.name}" failed in an earlier run, and does not run again because "${handler}" has handled it`;
    throw this.refusal("step_changed", call.name, `${detail}; catch this error too, or requeue the task with forget`);
  }

  /** The hub checks for writes outside a step. */
  private checkMayWait(name: string): void {
    const failed = [...this.failures.keys()].find(each => each !== name);
    const cannotWait = (problem: string) => this.refusal("would_repeat", name, `cannot wait for "${name}", ${problem}`);
    if (failed !== undefined) {
      throw cannotWait(`because "${failed}" has thrown and would run again; catch the error inside that step`);
    }
    if (this.handler.locks.size > 0) throw cannotWait("because the handler holds a lock; release the lock first");
  }

  private async whileActive<T>(work: () => Promise<T>): Promise<T> {
    this.cancelSuspension?.();
    const activity = work();
    this.activities.add(activity);
    try {
      return await activity;
    } finally {
      this.activities.delete(activity);
      this.planSuspension();
    }
  }

  private awaitEnd(name: string): Promise<TaskStep> {
    const ended = new Promise<TaskStep>((resolve, reject) => this.waiters.set(name, {resolve, reject}));
    this.planSuspension();
    return abortable(ended, this.controller.signal).finally(() => this.waiters.delete(name));
  }

  private planSuspension(): void {
    this.cancelSuspension?.();
    if (this.phase !== "running" || this.suspending || this.activities.size > 0 || this.waiters.size === 0) return;
    const plan = new AbortController();
    const cancelTimer = after(this.hasBranched ? BRANCHED_YIELD_MS : YIELD_MS, async () => {
      const [edits] = await Promise.allSettled([this.handler.edits.settle(plan.signal, step => step === undefined)]);
      if (edits.status === "rejected" && edits.reason !== plan.signal.reason) return this.rejectWaits(edits.reason);
      if (plan.signal.aborted || this.waiters.size === 0) return;
      this.suspending = this.suspend().catch((error: unknown) => this.rejectWaits(error)).then(() => {
        this.suspending = undefined;
        this.planSuspension();
      });
    });
    this.cancelSuspension = () => {
      this.cancelSuspension = undefined;
      cancelTimer();
      plan.abort();
    };
  }

  private async suspend(): Promise<void> {
    const waits = [...this.waiters.keys()];
    // A step has thrown since these waits began. Its error may be worth a retry, unlike `would_repeat`.
    for (const [name, error] of this.failures) {
      if (!this.waiters.has(name)) throw error;
    }
    this.checkMayWait(waits[0] as string);
    const parts = this.partsWith({waits});
    const {state, steps} = await this.send(delivery => this.api.call("POST ~/tasks/{task}/suspend", parts, delivery));
    if (state === "leased") {
      for (const step of steps.filter(each => each.state === "done")) {
        this.waiters.get(step.name)?.resolve(step);
        this.waiters.delete(step.name);
      }
      return;
    }
    this.phase = "suspended";
    this.controller.abort(new MoaiFlowError("the task is suspended, and its handler will run again from the top"));
    this.handler.closeAll(new MoaiFlowError(
        "the client has closed this copy or stream, because the task whose handler opened it is suspended; " +
        "to keep it, open it outside the handler"));
    this.onSuspended?.();
  }

  private rejectWaits(error: unknown): void {
    for (const waiter of this.waiters.values()) waiter.reject(error);
    this.waiters.clear();
  }

  /** Like the hub's own refusals of a step, it is not retried. */
  private refusal(code: ErrorCode, step: string, detail: string): HubError {
    const problem = {type: "about:blank", title: "Unprocessable Content", status: 422, code, detail};
    return errorFor({...problem, taskId: this.task.id, step}, `task ${this.task.number ?? this.task.id}`);
  }
}

function isWait(kind: string): boolean {
  return ["tasks", "sleep", "proposal", "ask"].includes(kind);
}

function endedError(name: string): MoaiFlowError {
  return new MoaiFlowError(`cannot start "${name}", because its handler has ended; await each step in the handler`);
}
