// One pair of process listeners serves all copies, because Node warns about more than ten listeners.

import process from "node:process";

interface ExitSteps {
  /** The program has nothing left to do, but the event loop can still run. */
  beforeExit(): void;
  /** The process ends now. */
  exit(): void;
}

const registered = new Set<ExitSteps>();
const beforeExit = () => registered.forEach(steps => steps.beforeExit());
const exit = () => registered.forEach(steps => steps.exit());

/** Returns a function that unregisters the steps. */
export function atExit(steps: ExitSteps): () => void {
  if (registered.size === 0) process.on("beforeExit", beforeExit).on("exit", exit);
  registered.add(steps);
  return () => {
    registered.delete(steps);
    if (registered.size === 0) process.off("beforeExit", beforeExit).off("exit", exit);
  };
}
