import type {OutgoingMessage, Write} from "./generated/requests.js";
import type {Json} from "./json.js";
import {MAX_RETRY_DELAY_MS} from "./task-retries.js";
import type {ClaimedTask} from "./tasks.js";

/** A task as a worker's handler receives it. */
export interface Job<Payload = Json> extends ClaimedTask<Payload> {
  /** Aborted if the lease is lost, or the time limit or a shutdown's grace period ends. The result is discarded. */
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
  /** The most tasks that the worker holds at once. The default is 1. */
  concurrency?: number;
  /** How soon the tasks of a crashed worker go to other agents. The default is one minute. */
  leaseMs?: number;
  /** Starts a graceful shutdown: the worker stops claiming, and waits for its handlers. */
  signal?: AbortSignal;
  /** How long a shutdown waits for handlers before it aborts them and releases their tasks. The default is 30 s. */
  graceMs?: number;
  /**
   * Returns once no task is ready and no handler is running. The worker first waits for the retries of its own failed
   * attempts, unless their delay exceeds `maxRetryDelayMs`.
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
  /** Given back at shutdown. */
  released: number;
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
    // A computed delay can be fractional or out of range, which the hub would reject.
    const afterMs = Math.ceil(Math.max(0, Math.min(options.afterMs ?? NaN, MAX_RETRY_DELAY_MS)));
    this.hasDelay = !Number.isNaN(afterMs);
    this.afterMs = this.hasDelay ? afterMs : 0;
  }
}
