import {sleep} from "./abort.js";
import {Api, CLEANUP} from "./api.js";
import {HubError, mayRecover} from "./errors.js";
import type {Completion} from "./generated/requests.js";
import type {TaskClaim} from "./generated/responses.js";
import {uniqueKey} from "./platform/random.js";
import {labelFor} from "./task-text.js";
import type {CompletionOutcome, Tasks} from "./tasks.js";
import type {Delivery} from "./transport/transport.js";
import type {Watchdog} from "./watchdog/watchdog.js";

export const PAUSE_AFTER_OUTAGE_MS = 1000;

export interface ClaimTerms {
  leaseMs: number;
  separateFiles: boolean;
  capability: string|undefined;
  steps: true;
}

/** The place of one task in a worker. */
export interface Slot {
  /** Called just before the task's completion is sent. */
  wantsNext(): boolean;
  /** The task that an accepted completion has claimed. The slot's owner must start it or release it. */
  next?: {task: TaskClaim, requestedAt: number};
}

/** A completion, and the slot that it frees if the hub accepts it. */
export interface SlotCompletion {
  completion: Completion;
  slot: Slot|undefined;
}

interface Claimed {
  outcomes: CompletionOutcome[];
  tasks: TaskClaim[];
  /** When the leases were requested, as `Renewal` takes it. */
  requestedAt: number;
}

/** Claims a worker's next tasks in the request that completes its previous tasks. */
export class NextClaims {
  constructor(
      private readonly api: Api, private readonly tasks: Tasks, private readonly watchdog: Watchdog,
      private readonly terms: ClaimTerms, private readonly stopping: AbortSignal) {}

  /** The number of tasks that these completions would claim. */
  countFor(batch: readonly SlotCompletion[]): number {
    return batch.filter(({slot}) => slot?.wantsNext()).length;
  }

  /** Completes the batch like `completeMany`, and gives the claimed tasks to the slots of the accepted completions. */
  async complete(batch: readonly SlotCompletion[], delivery: Delivery): Promise<CompletionOutcome[]> {
    const completions = batch.map(item => item.completion);
    const count = this.countFor(batch);
    if (count === 0) return (await this.tasks.completeAndClaim(completions, undefined, delivery)).outcomes;
    const {outcomes, tasks, requestedAt} =
        await this.watchdog.guardClaim(() => this.request(completions, count, delivery));
    for (const [index, {slot}] of batch.entries()) {
      if (!slot || outcomes[index] instanceof HubError) continue;
      const task = tasks.shift();
      slot.next = task && {task, requestedAt};
    }
    // A task whose completion has failed still occupies its slot.
    await this.release(tasks);
    return outcomes;
  }

  /** Gives back claimed tasks that will not start. Never rejects. */
  async release(tasks: readonly TaskClaim[]): Promise<void> {
    await Promise.all(tasks.map(async task => {
      await this.tasks.release(task.lease.token, CLEANUP).catch((error: unknown) => {
        if (mayRecover(error)) this.api.transport.warn(`cannot release ${labelFor(task)}: ${String(error)}`);
      });
      this.watchdog.drop(task.lease.token);
    }));
  }

  /**
   * Only a retry with the same key returns the leases of a lost response. The request is therefore retried beyond
   * `patienceMs`, for at most one lease period. A worker that is stopping does not retry it.
   */
  private async request(completions: readonly Completion[], count: number, delivery: Delivery): Promise<Claimed> {
    const requestedAt = performance.now();
    let isUncertain = false;
    const options = {...delivery, idempotencyKey: uniqueKey(), onUncertain: () => isUncertain = true};
    while (true) {
      try {
        const response = await this.tasks.completeAndClaim(completions, {...this.terms, count}, options);
        // A repeated response may have leases that have ended since, so they are renewed at once.
        return {...response, requestedAt: isUncertain ? -Infinity : requestedAt};
      } catch (error) {
        const isOver = this.stopping.aborted || performance.now() - requestedAt > this.terms.leaseMs;
        if (!isUncertain || !mayRecover(error) || isOver) throw error;
        this.api.transport.warn(`cannot complete tasks, retrying: ${String(error)}`);
        await Promise.allSettled([sleep(PAUSE_AFTER_OUTAGE_MS, this.stopping)]);
      }
    }
  }
}
