// Runs a transaction's function until one run is neither stale nor refused for a failed check.

import type {Api} from "../api.js";
import {checkAttempts, pauseAfter} from "../attempts.js";
import {extendMessage, hasCode, HubError, mayHaveApplied} from "../errors.js";
import type {WriteOptions} from "../options.js";
import {Additions, Purpose, TransactionRun} from "./run.js";
import type {PreparedChange, PrepareOptions, TransactionFunction} from "./types.js";

type Outcome<T> = {
  committed: T
}|{stale: HubError};

/**
 * Must send each change under a new idempotency key, because a failed check uses up its key. It is called twice for one
 * run if the hub rejects the edits that stand for whole values.
 */
type Commit<Result, Committed> = (prepared: PreparedChange<Result>, additions: Additions) => Promise<Committed>;

export async function runTransaction<Result, Committed>(
    api: Api, purpose: Purpose, change: TransactionFunction<Result>, options: PrepareOptions,
    commit: Commit<Result, Committed>): Promise<Committed> {
  if (typeof change !== "function") throw new TypeError("a transaction needs a function, such as async tx => { ... }");
  if ((options as WriteOptions).idempotencyKey !== undefined) {
    throw new TypeError("a transaction cannot take an idempotencyKey, because its runs differ; use batch with checks");
  }
  const attempts = checkAttempts(options.attempts);
  for (let attempt = 1;; attempt++) {
    const outcome = await attemptOnce(api, purpose, change, options.signal, commit);
    if ("committed" in outcome) return outcome.committed;
    if (attempt === attempts) throw withAdvice(outcome.stale, attempts);
    await pauseAfter(attempt, api.transport, options.signal);
  }
}

async function attemptOnce<Result, Committed>(
    api: Api, purpose: Purpose, change: TransactionFunction<Result>, signal: AbortSignal|undefined,
    commit: Commit<Result, Committed>): Promise<Outcome<Committed>> {
  const scope = api.transport.scope(signal);
  const run = new TransactionRun(api, purpose, scope.signal);
  let prepared: PreparedChange<Result>;
  try {
    scope.signal.throwIfAborted();
    prepared = await run.prepare(change);
    scope.signal.throwIfAborted();
  } catch (error) {
    // The function may have wrapped a stale read's error. A failed check of any other request is not this run's.
    const stale = run.failure?.error;
    if (isFailedCheck(stale)) return {stale};
    throw error;
  } finally {
    // A function that throws may leave a read behind.
    scope.abort();
    scope.dispose();
  }
  try {
    // An approver sees the whole values.
    const edits = purpose === "approval" ? undefined : run.shorten(prepared.writes);
    const send = (writes = prepared.writes) => commit({...prepared, writes}, run.additions);
    if (!edits) return {committed: await send()};
    return {committed: await send(edits).catch(error => needsWholeValues(error) ? send() : Promise.reject(error))};
  } catch (error) {
    if (isFailedCheck(error) && !mayHaveApplied(error)) return {stale: error};
    throw error;
  }
}

/** A function with `toJSON` is a result. */
export function isTransactionFunction(returned: unknown): returned is TransactionFunction {
  return typeof returned === "function" && !("toJSON" in returned);
}

function isFailedCheck(error: unknown): error is HubError {
  return hasCode(error, "check_failed");
}

/** These errors depend on the form of a write, or name a place in it. The program must get those of its own value. */
function needsWholeValues(error: unknown): boolean {
  return hasCode(error, "malformed", "invalid", "too_large", "value_too_large") && !mayHaveApplied(error);
}

function withAdvice(error: HubError, attempts: number): HubError {
  const count = attempts === 1 ? "1 attempt" : `${attempts} attempts`;
  const advice = error.problem.path ? "open a narrower path" : "open a path instead of the whole key";
  extendMessage(error, `; the transaction gave up after ${count}, so ${advice}`);
  return error;
}
