// Paces a function that runs again whenever another agent has changed what it read.

import {sleep} from "./abort.js";
import type {Transport} from "./transport/transport.js";

const DEFAULT_ATTEMPTS = 100;
// The pause after a conflict is random, up to a limit that doubles. Longer pauses waste fewer requests on a contended
// key, but delay the agents that have lost most often.
const FIRST_PAUSE_MS = 10;
const MAX_PAUSE_MS = 500;

export function checkAttempts(attempts: number = DEFAULT_ATTEMPTS): number {
  if (!Number.isInteger(attempts) || attempts < 1) {
    throw new RangeError(`attempts must be an integer, at least 1, not ${String(attempts)}`);
  }
  return attempts;
}

/** @param attempt The attempt that has failed, counted from 1. */
export function pauseAfter(attempt: number, transport: Transport, signal: AbortSignal|undefined): Promise<void> {
  const scope = transport.scope(signal);
  const pauseMs = Math.random() * Math.min(FIRST_PAUSE_MS * 2 ** (attempt - 1), MAX_PAUSE_MS);
  return sleep(pauseMs, scope.signal).finally(() => scope.dispose());
}
