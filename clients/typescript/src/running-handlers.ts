// Tells which call of a worker's handler the current code belongs to.

import {handlerScope, isSharedWork, runInHandlerScope} from "./lock-scope.js";

/** Identifies one call of a handler. It is the call's lock scope, which is compared by identity. */
export type RunningHandler = readonly string[];

interface HandledTask {
  swarm: string|undefined;
  id: string;
}

const running = new WeakMap<RunningHandler, HandledTask>();

export async function runAsHandler<T>(scope: RunningHandler, task: HandledTask, handler: () => T): Promise<Awaited<T>> {
  running.set(scope, task);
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

/** The ID of the current handler's task, if that task is in this swarm. */
export function currentTask(swarm: string|undefined): string|undefined {
  const scope = isSharedWork() ? undefined : handlerScope();
  const task = scope && running.get(scope);
  return task?.swarm === swarm ? task?.id : undefined;
}
