import type {OutgoingMessage, Write} from "./generated/requests.js";
import type {Json} from "./json.js";
import type {Steps} from "./steps/types.js";
import {MAX_RETRY_DELAY_MS} from "./task-retries.js";
import type {ClaimedTask} from "./tasks.js";

/** A task as a worker's handler receives it. */
export interface Job<Payload = Json> extends ClaimedTask<Payload>, Steps {
  /**
   * Aborted if the task is cancelled or suspended, the lease is lost, or the time limit or a shutdown's grace period
   * ends. The result is discarded.
   */
  readonly signal: AbortSignal;
  /** Push writes here to apply them atomically with the completion. A merge conflict fails the attempt. */
  readonly writes: Write[];
  /** Push messages here to send them atomically with the completion. */
  readonly messages: OutgoingMessage[];
}

/**
 * Returns the task's result, or throws to fail the attempt. To finish with a transaction, return its function, as in
 * `return async (tx: Transaction) => {…}`. Only that function repeats after a conflict, and it returns the result.
 */
export type Handler<Payload = Json> = (job: Job<Payload>) => unknown;

export interface WorkOptions<Payload = Json> {
  /** Claims only the tasks that require it. The agent needs no registration, and can run a worker for each kind. */
  capability?: string;
  /** The most tasks that the worker holds at once. The default is 1. */
  concurrency?: number;
  /** How soon the tasks of a crashed worker go to other agents. The default is one minute. */
  leaseMs?: number;
  /** Starts a graceful shutdown: the worker stops claiming, and waits for its handlers. */
  signal?: AbortSignal;
  /** How long a shutdown waits for handlers before it aborts them and releases their tasks. The default is 30 s. */
  graceMs?: number;
  /**
   * Returns once no task is ready and no handler is running, even if tasks are suspended. The worker first waits for
   * tasks under a full limit, and for its own retries, unless their delay exceeds `maxRetryDelayMs`.
   */
  stopWhenIdle?: boolean;
  /** The first backoff, 1 s by default. It doubles with each attempt of a task, and jitter takes off up to half. */
  retryDelayMs?: number;
  /** The longest backoff. The default is 30 s. */
  maxRetryDelayMs?: number;
  /** The time limit for one call of the handler. After it, `job.signal` is aborted and the attempt fails. */
  timeoutMs?: number;
  /** Called when a handler throws, or when a task is lost. The default passes a message to `onWarning`. */
  onError?: (error: unknown, job: Job<Payload>) => void;
}

/** How many attempts ended in each way. */
export interface WorkSummary {
  completed: number;
  failed: number;
  /** Given back at shutdown, or by a `TaskDelay`. */
  released: number;
  /** The task waits for its children, a person, a vote or a time. */
  suspended: number;
  /** The lease ended first, or the hub did not confirm the outcome. */
  lost: number;
}

/** Throw this from a handler to control whether and when the task is retried. */
export class TaskFailure extends Error {
  override name = "TaskFailure";
  readonly retry: boolean;
  readonly afterMs: number;
  /** @internal */
  readonly hasDelay: boolean;

  /** With `retry: false`, the task becomes dead at once. `afterMs` replaces the worker's backoff for this attempt. */
  constructor(reason: string, options: {retry?: boolean, afterMs?: number} = {}) {
    super(reason);
    this.retry = options.retry ?? true;
    const afterMs = fitDelay(options.afterMs ?? NaN);
    this.hasDelay = !Number.isNaN(afterMs);
    this.afterMs = this.hasDelay ? afterMs : 0;
  }
}

/** Throw this from a handler to give its task back for a time, for example after a rate limit. It uses no attempt. */
export class TaskDelay extends Error {
  override name = "TaskDelay";
  readonly afterMs: number;

  constructor(afterMs: number) {
    super(`the task is delayed by ${afterMs} ms`);
    if (typeof afterMs !== "number" || Number.isNaN(afterMs)) {
      throw new RangeError(`a task's delay must be a number of milliseconds, not ${String(afterMs)}`);
    }
    this.afterMs = fitDelay(afterMs);
  }
}

/** A computed delay can be fractional or out of range, which the hub would reject. */
function fitDelay(ms: number): number {
  return Math.ceil(Math.max(0, Math.min(ms, MAX_RETRY_DELAY_MS)));
}
