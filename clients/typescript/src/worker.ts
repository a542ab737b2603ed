import {abortable, after, onAbort, Scope} from "./abort.js";
import {Api, CLEANUP, MAX_WAIT_MS, pathOfLease} from "./api.js";
import {CompletionQueue, REPORT} from "./completions.js";
import {isEditHandle} from "./copy/edit-handles.js";
import {hasCode, isPermanent, mayRecover, MoaiFlowError} from "./errors.js";
import {Handler, Job, TaskDelay, TaskFailure, WorkOptions, WorkSummary} from "./job.js";
import {LeaseWatch} from "./lease-watch.js";
import {currentEnclosure, newHandlerScope} from "./lock-scope.js";
import type {Locks} from "./locks.js";
import {ClaimTerms, NextClaims, PAUSE_AFTER_OUTAGE_MS, Slot} from "./next-claims.js";
import {checkDuration} from "./options.js";
import {nodeModule} from "./platform/node-modules.js";
import {Renewal} from "./renewal.js";
import {noteCompletion, RunningHandler} from "./running-handlers.js";
import {callsOf} from "./steps/calls.js";
import {StepRun} from "./steps/step-run.js";
import {TaskRetries} from "./task-retries.js";
import {detailFor, labelFor, reasonFor} from "./task-text.js";
import type {ClaimedTask, Tasks} from "./tasks.js";
import {HandlerTimeout, TimeLimit} from "./time-limit.js";
import {runTraced} from "./tracing.js";
import {isTransactionFunction, runTransaction} from "./transactions/transact.js";
import type {TransactionFunction} from "./transactions/types.js";
import {Backoff} from "./transport/backoff.js";
import {outlastTokenProblems} from "./transport/token-retries.js";
import type {Delivery} from "./transport/transport.js";
import {guardExit, runGuarded} from "./watchdog/exit-guard.js";
import type {Failure} from "./watchdog/protocol.js";
import {Watchdog} from "./watchdog/watchdog.js";

const MAX_CLAIM_SIZE = 1000;
// How long one claim waits for a retry or a skipped task, which another worker may get instead.
const RETRY_WAIT_MS = 1000;
// How long a claimed task waits for the handlers that use its files: one day.
const TASK_FILES_WAIT_MS = 86_400_000;

/** One task, from its claim until the hub has recorded its outcome. */
interface Attempt<Payload> {
  job: Job<Payload>;
  /** Aborts the job's signal. */
  controller: Scope;
  handler: RunningHandler;
  steps: StepRun;
  slot: Slot;
}

/**
 * One call of `Member.work`. A task occupies a slot from its claim until the hub has recorded its outcome. A completion
 * claims the next task for its own slot, and the main loop claims for the free slots.
 */
export class Worker<Payload> {
  private readonly concurrency: number;
  private readonly leaseMs: number;
  private readonly graceMs: number;
  private readonly claimTerms: ClaimTerms;
  private readonly retries: TaskRetries;
  private readonly timeLimit: TimeLimit;
  private readonly watchdog: Watchdog;
  private readonly leaseWatch: LeaseWatch;
  private readonly nextClaims: NextClaims;
  private readonly completions: CompletionQueue;
  private readonly enclosure = currentEnclosure();
  private readonly running = new Set<Promise<void>>();
  private readonly summary: WorkSummary = {completed: 0, failed: 0, released: 0, suspended: 0, lost: 0};
  /** Aborted when the worker must claim no more. */
  private readonly stopping: Scope;
  /** Aborted when the worker no longer waits for its handlers. */
  private readonly abandoning: Scope;
  private endedCount = 0;
  private wake: (() => void)|undefined;

  constructor(
      private readonly api: Api, private readonly tasks: Tasks, private readonly locks: Locks,
      private readonly agentId: string, private readonly handler: Handler<Payload>,
      private readonly options: WorkOptions<Payload>) {
    this.concurrency = options.concurrency ?? 1;
    if (!Number.isInteger(this.concurrency) || this.concurrency < 1) {
      throw new RangeError(`concurrency must be a positive integer, not ${this.concurrency}`);
    }
    if (typeof handler !== "function") throw new TypeError("the handler must be a function that takes a task");
    this.leaseMs = checkDuration("leaseMs", options.leaseMs ?? 60_000, 100);
    this.graceMs = checkDuration("graceMs", options.graceMs ?? 30_000);
    this.retries = new TaskRetries(options.retryDelayMs ?? 1000, options.maxRetryDelayMs ?? 30_000);
    this.timeLimit = new TimeLimit(options.timeoutMs ?? Infinity, api.transport.warn, () => this.wake?.());
    this.watchdog = new Watchdog(api, agentId, this.leaseMs);
    this.leaseWatch = new LeaseWatch(api, agentId);
    this.stopping = api.transport.scope(options.signal);
    this.abandoning = api.transport.scope(undefined);
    // A claim that separates files would skip the tasks whose files an enclosing block holds.
    const separateFiles = !this.enclosure.hasFiles;
    this.claimTerms = {leaseMs: this.leaseMs, separateFiles, capability: options.capability, steps: true};
    this.nextClaims = new NextClaims(api, tasks, this.watchdog, this.claimTerms, this.stopping.signal);
    this.completions = new CompletionQueue(api, this.nextClaims, agentId);
  }

  async run(): Promise<WorkSummary> {
    let cancelGrace: (() => void)|undefined;
    onAbort(this.stopping.signal, () => {
      cancelGrace = after(this.graceMs, () => this.abandoning.abort(new MoaiFlowError("the worker is shutting down")));
    });
    const removeGuard = guardExit({
      disconnect: () => this.api.transport.disconnect(),
      releaseTasks: () => this.watchdog.releaseAtExit(),
    });
    try {
      await this.claimUntilStopped();
    } catch (error) {
      if (!this.stopping.signal.aborted) throw error;
    } finally {
      this.stopping.abort();
      await Promise.all(this.running);
      cancelGrace?.();
      removeGuard();
      this.watchdog.stop();
      this.leaseWatch.stop();
      this.stopping.dispose();
      this.abandoning.dispose();
    }
    return this.summary;
  }

  private async claimUntilStopped(): Promise<void> {
    const {signal} = this.stopping;
    const {stopWhenIdle} = this.options;
    let hasReachedHub = false;
    let outage: Backoff|undefined;
    let waitMs = 0;
    while (true) {
      while (this.freeSlots <= 0) await this.slotFreed();
      // A batch of completions frees several slots at once, and one claim should fill them all.
      await nodeModule("node:timers/promises").setImmediate();
      const busy = this.running.size;
      const {endedCount} = this;
      const count = Math.min(this.freeSlots, MAX_CLAIM_SIZE);
      if (count <= 0) continue;
      const requestedAt = performance.now();
      let expectsMore = this.retries.arePending(requestedAt);
      let claimed: Array<ClaimedTask<Payload>>;
      try {
        const claim = () => this.tasks.claimWithOutlook<Payload>({...this.claimTerms, count, waitMs, signal});
        const {tasks, awaitsOwnFiles, awaitsLimits} = await this.watchdog.guardClaim(claim);
        claimed = tasks;
        expectsMore ||= awaitsLimits || (busy === 0 && awaitsOwnFiles);
      } catch (error) {
        // The swarm is far over its quota, which can end without any change to this program.
        hasReachedHub ||= hasCode(error, "over_limit");
        if (!hasReachedHub || !mayRecover(error)) throw error;
        if (!outage) this.api.transport.warn(`cannot claim tasks, retrying: ${String(error)}`);
        outage ??= new Backoff(Infinity, signal);
        await outage.pause(PAUSE_AFTER_OUTAGE_MS);
        // The outage is over only once a claim has returned, so the next one must not wait for a task.
        waitMs = 0;
        continue;
      }
      outage = undefined;
      hasReachedHub = true;
      // A claim that does not wait is cheaper for the hub.
      waitMs = stopWhenIdle || claimed.length > 0 ? 0 : MAX_WAIT_MS;
      for (const task of claimed) this.start(task, requestedAt);
      if (!stopWhenIdle || claimed.length > 0) continue;
      if (expectsMore) {
        waitMs = RETRY_WAIT_MS;
      } else {
        if (busy === 0) return;
        // A running task may be the dependency of another.
        if (this.endedCount === endedCount) await this.slotFreed();
      }
    }
  }

  private get freeSlots(): number {
    return this.concurrency - this.running.size - this.timeLimit.occupiedSlots;
  }

  /** Whether an occupied slot may go on to another task. Abandoned handlers may have used up the slot meanwhile. */
  private get canKeepSlot(): boolean {
    return !this.stopping.signal.aborted && this.freeSlots >= 0;
  }

  private slotFreed(): Promise<void> {
    return abortable(new Promise(resolve => this.wake = resolve), this.stopping.signal);
  }

  private start(task: ClaimedTask<Payload>, requestedAt: number): void {
    this.retries.claimed(task.id);
    const slot: Slot = {wantsNext: () => this.canKeepSlot};
    // The next task starts here, so that it does not inherit the async context of this task's handler.
    const finished: Promise<void> = this.process(task, requestedAt, slot).then(async outcome => {
      this.summary[outcome]++;
      const {next} = slot;
      const startsNext = this.canKeepSlot;
      if (next && !startsNext) await this.nextClaims.release([next.task]);
      this.running.delete(finished);
      if (next && startsNext) this.start(next.task as ClaimedTask<Payload>, next.requestedAt);
      this.endedCount++;
      this.wake?.();
    });
    this.running.add(finished);
  }

  /** Runs the handler under a renewed lease, and reports the outcome to the hub. Never rejects. */
  private async process(task: ClaimedTask<Payload>, requestedAt: number, slot: Slot): Promise<keyof WorkSummary> {
    const {token} = task.lease;
    const controller = new Scope(this.abandoning.signal);
    const {signal} = controller;
    const handler =
        new RunningHandler(this.api.swarm, this.agentId, task.id, token, signal, () => this.watchdog.drop(token));
    const steps = new StepRun(this.api, task, handler, controller);
    const job: Job<Payload> = {...task, ...callsOf(steps), signal, writes: [], messages: []};
    const attempt = {job, controller, handler, steps, slot};
    const renew = (delivery: Delivery) =>
        this.api.call("POST ~/tasks/{task}/renew", steps.partsWith({leaseMs: this.leaseMs}), delivery);
    let isHandling = true;
    // A completion or a suspension ends the lease too, but the task is not lost.
    const onLost = async (error: unknown) => {
      await steps.suspending;
      if (!await handler.isCompleted() && isHandling) controller.abort(error);
    };
    const renewal = new Renewal(this.api.transport, this.leaseMs, requestedAt, renew, onLost);
    this.leaseWatch.add(token, onLost);
    try {
      const [handled] = await Promise.allSettled([this.handleInTurn(attempt)]);
      isHandling = false;
      this.leaseWatch.remove(token);
      return await this.conclude(attempt, handled);
    } catch (error) {
      this.report(error, job);
      return "lost";
    } finally {
      renewal.stop();
      handler.stop();
      this.watchdog.drop(token);
      controller.dispose();
    }
  }

  /** Throws if the task is lost. */
  private async conclude(attempt: Attempt<Payload>, handled: PromiseSettledResult<unknown>):
      Promise<keyof WorkSummary> {
    const {job, handler, steps} = attempt;
    const {aborted, reason} = job.signal;
    if (steps.isSuspended) return "suspended";
    if (await handler.isCompleted()) return this.acceptOwnCompletion(job, handled);
    const hasTimedOut = reason instanceof HandlerTimeout;
    if (aborted && !hasTimedOut && reason !== this.abandoning.signal.reason) throw reason;
    if (handled.status === "fulfilled" && !hasTimedOut) return this.complete(attempt, handled.value);
    await handler.edits.drain();
    const error: unknown = hasTimedOut ? reason : (handled as PromiseRejectedResult).reason;
    if (error instanceof TaskDelay) return this.delay(attempt, error);
    if (hasTimedOut || !this.abandoning.signal.aborted) return this.fail(attempt, error);
    await this.tasks.release(job.lease.token, CLEANUP);
    return "released";
  }

  private async handleInTurn(attempt: Attempt<Payload>): Promise<unknown> {
    const {files, lease: {token}, signal} = attempt.job;
    const scope = newHandlerScope(this.enclosure, token);
    if (this.enclosure.block.length > 0 && files?.length) {
      // Inside a block, the hub keeps handlers apart by their locks, but not by their tasks' files.
      await this.locks.acquire({files, lease: token, scope, waitMs: TASK_FILES_WAIT_MS, signal});
    }
    return this.timeLimit.enforce(this.handle(attempt, scope), attempt.controller, this.abandoning.signal);
  }

  private async handle(attempt: Attempt<Payload>, scope: readonly string[]): Promise<unknown> {
    const {job, handler, steps} = attempt;
    const finish = async(): Promise<unknown> => {
      const returned = await steps.supervise(() => this.handler(job));
      if (isTransactionFunction(returned)) return this.completeWith(attempt, returned);
      if (!steps.isSuspended) await handler.edits.settle(job.signal);
      return returned;
    };
    return runGuarded(() => handler.run(scope, () => runTraced(job, finish)), cause => {
      this.report(cause, job);
      this.watchdog.failAtExit(this.failure(attempt, cause));
    });
  }

  /** Counts as part of the handler, so that the time limit and a shutdown also end the transaction. */
  private async completeWith({job, controller, handler, slot}: Attempt<Payload>, change: TransactionFunction):
      Promise<void> {
    const {lease: {token}, signal} = job;
    const pushed = {writes: job.writes.splice(0), messages: job.messages.splice(0)};
    let sending = pushed;
    const run: TransactionFunction = tx => {
      // What an earlier run has pushed must not be sent.
      job.writes.length = 0;
      job.messages.length = 0;
      sending = pushed;
      return change(tx);
    };
    let commits = 0;
    await runTransaction(this.api, "completion", run, {signal}, async ({writes, checks, result}, additions) => {
      await handler.edits.settle(signal);
      // A second commit of this run must send them again.
      sending = {
        writes: [...sending.writes, ...job.writes.splice(0)],
        messages: [...sending.messages, ...job.messages.splice(0)],
      };
      const completion = {
        ...additions,
        token,
        result,
        writes: unlessEmpty([...sending.writes, ...writes]),
        checks: unlessEmpty(checks),
        messages: unlessEmpty(sending.messages),
      };
      // After one conflict another is likely, and each conflict would cost the release of a claimed task.
      const freed = commits++ === 0 ? slot : undefined;
      const sent = this.deliverOutcome(() => this.completions.complete(completion, freed));
      noteCompletion(token, sent.then(() => true));
      await sent.catch((error: unknown) => {
        if (isLost(error)) controller.abort(error);
        throw error;
      });
    });
  }

  /** The handler has completed its task, so only what went wrong afterwards is left to report. */
  private acceptOwnCompletion(job: Job<Payload>, handled: PromiseSettledResult<unknown>): keyof WorkSummary {
    if (handled.status === "rejected") {
      if (handled.reason !== this.abandoning.signal.reason) this.report(handled.reason, job);
    } else if (job.writes.length > 0 || job.messages.length > 0) {
      const problem = "job.writes and job.messages were not sent, because the handler has completed the task itself";
      this.report(new MoaiFlowError(`${problem}; pass them to tasks.complete`), job);
    }
    return "completed";
  }

  private async complete(attempt: Attempt<Payload>, returned: unknown): Promise<keyof WorkSummary> {
    const {job, slot} = attempt;
    // The handler `job => copy.edit(…)` has no result.
    const result = isEditHandle(returned) ? undefined : returned;
    const writes = unlessEmpty(job.writes);
    const messages = unlessEmpty(job.messages);
    try {
      const {token} = job.lease;
      const sent = this.deliverOutcome(() => this.completions.complete({token, result, writes, messages}, slot));
      noteCompletion(token, sent.then(() => true));
      await sent;
      return "completed";
    } catch (error) {
      if (isLost(error)) throw error;
      // The result is not JSON, or the hub rejected a write or a message.
      return this.fail(attempt, error);
    }
  }

  private async fail(attempt: Attempt<Payload>, error: unknown): Promise<keyof WorkSummary> {
    const {job} = attempt;
    this.report(error, job);
    const body = {...this.failure(attempt, error), agentId: this.agentId};
    const parts = {path: pathOfLease(body.token), body};
    const {state} = await this.deliverOutcome(() => this.api.call("POST ~/tasks/{task}/fail", parts, REPORT));
    if (state === "waiting") this.retries.expect(job.id, body.afterMs, performance.now());
    return "failed";
  }

  private async delay({job}: Attempt<Payload>, {afterMs}: TaskDelay): Promise<keyof WorkSummary> {
    await this.deliverOutcome(() => this.tasks.release(job.lease.token, {...REPORT, afterMs}));
    this.retries.expect(job.id, afterMs, performance.now());
    return "released";
  }

  /** Waits for a valid token for as long as the lease can last, so that finished work is not repeated. */
  private deliverOutcome<T>(send: () => Promise<T>): Promise<T> {
    return outlastTokenProblems(this.leaseMs, this.abandoning.signal, send);
  }

  private failure({job, steps}: Attempt<Payload>, error: unknown): Failure {
    const {retry, hasDelay, afterMs} =
        error instanceof TaskFailure ? error : new TaskFailure("", {retry: !isPermanent(error)});
    const delayMs = hasDelay ? afterMs : this.retries.backoffMs(steps.hasProgressed ? 1 : job.attempt, Math.random());
    const {token} = job.lease;
    return {token, reason: reasonFor(error), detail: detailFor(error), retry, afterMs: retry ? delayMs : 0};
  }

  private report(error: unknown, job: Job<Payload>): void {
    const warn = (problem: unknown) => this.api.transport.warn(`${labelFor(job)}: ${reasonFor(problem)}`);
    // A failing callback must not keep the worker from reporting the task to the hub.
    (async () => (this.options.onError ?? warn)(error, job))().catch(warn);
  }
}

/** Most completions have no writes, checks or messages, and a batch can have a thousand completions. */
function unlessEmpty<T>(items: readonly T[]): readonly T[]|undefined {
  return items.length > 0 ? items : undefined;
}

/** Whether a completion has failed because the lease has ended or the hub did not respond. */
function isLost(error: unknown): boolean {
  return mayRecover(error) || hasCode(error, "lease_lost", "wrong_state");
}
