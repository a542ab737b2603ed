// Finds the handler that ends the process, by `process.exit` or by an uncaught error, so that only its task fails.

import type {AsyncLocalStorage} from "node:async_hooks";

import {nodeModule} from "../platform/node-modules.js";

/** The steps that a worker takes, synchronously, when any handler ends the process. */
export interface ExitGuard {
  disconnect(): void;
  releaseTasks(): void;
}

const guards = new Set<ExitGuard>();
let blame: AsyncLocalStorage<(cause: unknown) => void>|undefined;
let uncaught: unknown;

/** Registers a worker. Returns a function that unregisters it. */
export function guardExit(guard: ExitGuard): () => void {
  const process = nodeModule("node:process");
  if (guards.size === 0) process.on("exit", onExit).on("uncaughtExceptionMonitor", onUncaught);
  guards.add(guard);
  return () => {
    guards.delete(guard);
    if (guards.size > 0) return;
    process.off("exit", onExit).off("uncaughtExceptionMonitor", onUncaught);
    // Tracking the context slows down every promise in the process.
    blame?.disable();
  };
}

/** Runs `handler`. Calls `fail` if the handler, or anything that it has started, ends the process. */
export function runGuarded<T>(handler: () => T, fail: (cause: unknown) => void): T {
  blame ??= new (nodeModule("node:async_hooks").AsyncLocalStorage)();
  return blame.run(fail, handler);
}

function onUncaught(error: unknown): void {
  uncaught = error;
  // This runs only if the program survives the error.
  queueMicrotask(() => uncaught = undefined);
}

function onExit(code: unknown): void {
  const fail = blame?.getStore();
  if (!fail) return;
  // A waiting claim would otherwise get the tasks that are released next.
  for (const guard of guards) guard.disconnect();
  fail(uncaught ?? new Error(`the handler called process.exit(${String(code)})`));
  for (const guard of guards) guard.releaseTasks();
}
