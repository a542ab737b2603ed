import {abortable, after, onAbort, Scope} from "./abort.js";
import {Api, CLEANUP, MAX_WAIT_MS, pathOfLease} from "./api.js";
import {CompletionWatch, noteCompletion} from "./completion-watch.js";
import {CompletionQueue, REPORT} from "./completions.js";
import {isEditHandle} from "./copy/edit-handles.js";
import {hasCode, mayRecover, MoaiFlowError} from "./errors.js";
import {Handler, Job, TaskFailure, WorkOptions, WorkSummary} from "./job.js";
import {currentEnclosure, newHandlerScope} from "./lock-scope.js";
import type {Locks} from "./locks.js";
import {ClaimTerms, NextClaims, PAUSE_AFTER_OUTAGE_MS, Slot} from "./next-claims.js";
import {checkDuration} from "./options.js";
import {nodeModule} from "./platform/node-modules.js";
import {Renewal} from "./renewal.js";
import {runAsHandler} from "./running-handlers.js";
import {TaskRetries} from "./task-retries.js";
import {labelFor, reasonFor} from "./task-text.js";
import type {ClaimedTask, Tasks} from "./tasks.js";
import {HandlerTimeout, TimeLimit} from "./time-limit.js";
import {runTraced} from "./tracing.js";
import {runTransaction} from "./transactions/transact.js";
import type {TransactionFunction} from "./transactions/types.js";
import {Backoff} from "./transport/backoff.js";
import {outlastTokenProblems} from "./transport/token-retries.js";
import type {Delivery} from "./transport/transport.js";
import {guardExit, runGuarded} from "./watchdog/exit-guard.js";
import {Watchdog} from "./watchdog/watchdog.js";

const MAX_CLAIM_SIZE = 1000;
// How long one claim waits for a retry or a skipped task, which another worker may get instead.
const RETRY_WAIT_MS = 1000;
// How long a claimed task waits for the handlers that use its files: one day.
const TASK_FILES_WAIT_MS = 86_400_000;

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
  private readonly nextClaims: NextClaims;
  private readonly completions: CompletionQueue;
  private readonly enclosure = currentEnclosure();
  private readonly running = new Set<Promise<void>>();
  private readonly summary: WorkSummary = {completed: 0, failed: 0, released: 0, lost: 0};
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
    this.stopping = api.transport.scope(options.signal);
    this.abandoning = api.transport.scope(undefined);
    // A claim that separates files would skip the tasks whose files an enclosing block holds.
    this.claimTerms = {leaseMs: this.leaseMs, separateFiles: !this.enclosure.hasFiles};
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
        const {tasks, awaitsOwnFiles} = await this.watchdog.guardClaim(claim);
        claimed = tasks;
        expectsMore ||= busy === 0 && awaitsOwnFiles;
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
    const path = pathOfLease(token);
    const body = {token, agentId: this.agentId};
    const scope = new Scope(this.abandoning.signal);
    const job: Job<Payload> = {...task, signal: scope.signal, writes: [], messages: []};
    const renew = (delivery: Delivery) =>
        this.api.call("POST ~/tasks/{task}/renew", {path, body: {...body, leaseMs: this.leaseMs}}, delivery);
    let isHandling = true;
    const watch = new CompletionWatch(token, () => this.watchdog.drop(token));
    // A renewal that races with the completion is rejected too, but the task is not lost.
    const renewal = new Renewal(this.api.transport, this.leaseMs, requestedAt, renew, async error => {
      if (!await watch.isCompleted() && isHandling) scope.abort(error);
    });
    try {
      const [handled] = await Promise.allSettled([this.handleInTurn(job, scope, slot)]);
      isHandling = false;
      if (await watch.isCompleted()) return this.acceptOwnCompletion(job, handled);
      if (scope.signal.reason instanceof HandlerTimeout) return await this.fail(job, scope.signal.reason);
      if (scope.signal.aborted && scope.signal.reason !== this.abandoning.signal.reason) throw scope.signal.reason;
      if (handled.status === "fulfilled") return await this.complete(job, handled.value, slot);
      if (!this.abandoning.signal.aborted) return await this.fail(job, handled.reason);
      await this.api.call("POST ~/tasks/{task}/release", {path, body}, CLEANUP);
      return "released";
    } catch (error) {
      this.report(error, job);
      return "lost";
    } finally {
      renewal.stop();
      watch.stop();
      this.watchdog.drop(token);
      scope.dispose();
    }
  }

  private async handleInTurn(job: Job<Payload>, controller: Scope, slot: Slot): Promise<unknown> {
    const {files, lease: {token}, signal} = job;
    const scope = newHandlerScope(this.enclosure, token);
    if (this.enclosure.block.length > 0 && files?.length) {
      // Inside a block, the hub keeps handlers apart by their locks, but not by their tasks' files.
      await this.locks.acquire({files, lease: token, scope, waitMs: TASK_FILES_WAIT_MS, signal});
    }
    return this.timeLimit.enforce(this.handle(job, scope, controller, slot), controller, this.abandoning.signal);
  }

  private async handle(job: Job<Payload>, scope: readonly string[], controller: Scope, slot: Slot): Promise<unknown> {
    const finish = async(): Promise<unknown> => {
      const returned = await this.handler(job);
      return isTransactionFunction(returned) ? this.completeWith(job, returned, controller, slot) : returned;
    };
    const run = () => runAsHandler(scope, {swarm: this.api.swarm, id: job.id}, () => runTraced(job, finish));
    return runGuarded(run, cause => {
      this.report(cause, job);
      this.watchdog.failAtExit({...this.failure(job, cause), token: job.lease.token});
    });
  }

  /** Counts as part of the handler, so that the time limit and a shutdown also end the transaction. */
  private async completeWith(job: Job<Payload>, change: TransactionFunction, controller: Scope, slot: Slot):
      Promise<void> {
    const {lease: {token}, signal} = job;
    const pushed = {writes: job.writes.splice(0), messages: job.messages.splice(0)};
    const run: TransactionFunction = tx => {
      // What an earlier run has pushed must not be sent.
      job.writes.length = 0;
      job.messages.length = 0;
      return change(tx);
    };
    let commits = 0;
    await runTransaction(this.api, "completion", run, {signal}, async ({writes, checks, result}, ask) => {
      const completion = {
        token,
        result,
        ask,
        writes: unlessEmpty([...pushed.writes, ...job.writes.splice(0), ...writes]),
        checks: unlessEmpty(checks),
        messages: unlessEmpty([...pushed.messages, ...job.messages.splice(0)]),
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

  private async complete(job: Job<Payload>, returned: unknown, slot: Slot): Promise<keyof WorkSummary> {
    // The handler `job => copy.edit(…)` has no result.
    const result = isEditHandle(returned) ? undefined : returned;
    const writes = unlessEmpty(job.writes);
    const messages = unlessEmpty(job.messages);
    try {
      await this.deliverOutcome(
          () => this.completions.complete({token: job.lease.token, result, writes, messages}, slot));
      return "completed";
    } catch (error) {
      if (isLost(error)) throw error;
      // The result is not JSON, or the hub rejected a write or a message.
      return this.fail(job, error);
    }
  }

  private async fail(job: Job<Payload>, error: unknown): Promise<keyof WorkSummary> {
    this.report(error, job);
    const body = {...this.failure(job, error), token: job.lease.token, agentId: this.agentId};
    const parts = {path: pathOfLease(body.token), body};
    const {state} = await this.deliverOutcome(() => this.api.call("POST ~/tasks/{task}/fail", parts, REPORT));
    if (state === "waiting") this.retries.expect(job.id, body.afterMs, performance.now());
    return "failed";
  }

  /** Waits for a valid token for as long as the lease can last, so that finished work is not repeated. */
  private deliverOutcome<T>(send: () => Promise<T>): Promise<T> {
    return outlastTokenProblems(this.leaseMs, this.abandoning.signal, send);
  }

  private failure(task: ClaimedTask<Payload>, error: unknown): {reason: string, retry: boolean, afterMs: number} {
    const {retry, hasDelay, afterMs} = error instanceof TaskFailure ? error : new TaskFailure("");
    const delayMs = hasDelay ? afterMs : this.retries.backoffMs(task.attempt, Math.random());
    return {reason: reasonFor(error), retry, afterMs: retry ? delayMs : 0};
  }

  private report(error: unknown, job: Job<Payload>): void {
    const warn = (problem: unknown) => this.api.transport.warn(`${labelFor(job)}: ${reasonFor(problem)}`);
    // A failing callback must not keep the worker from reporting the task to the hub.
    (async () => (this.options.onError ?? warn)(error, job))().catch(warn);
  }
}

/** A function with `toJSON`, such as an edit's handle, is a result. */
/** Most completions have no writes, checks or messages, and a batch can have a thousand completions. */
function unlessEmpty<T>(items: readonly T[]): readonly T[]|undefined {
  return items.length > 0 ? items : undefined;
}

function isTransactionFunction(returned: unknown): returned is TransactionFunction {
  return typeof returned === "function" && !("toJSON" in returned);
}

/** Whether a completion has failed because the lease has ended or the hub did not respond. */
function isLost(error: unknown): boolean {
  return mayRecover(error) || hasCode(error, "lease_lost", "wrong_state");
}
