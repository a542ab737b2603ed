// Tells which call of a worker's handler the current code belongs to.

import {handlerScope, runInHandlerScope} from "./lock-scope.js";

/** Identifies one call of a handler. It is the call's lock scope, which is compared by identity. */
export type RunningHandler = readonly string[];

const running = new WeakSet<RunningHandler>();

export async function runAsHandler<T>(scope: RunningHandler, handler: () => T): Promise<Awaited<T>> {
  running.add(scope);
  try {
    return await runInHandlerScope(scope, handler);
  } finally {
    running.delete(scope);
  }
}

export function isRunning(handler: RunningHandler): boolean {
  return running.has(handler);
}

/** Returns undefined outside a handler, and in a callback that has outlived its handler. */
export function currentHandler(): RunningHandler|undefined {
  const scope = handlerScope();
  return scope && isRunning(scope) ? scope : undefined;
}
