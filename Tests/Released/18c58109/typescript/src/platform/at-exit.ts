// One set of listeners serves all copies, because Node warns about more than ten listeners.

import {isNode, nodeModule} from "./node-modules.js";

interface ExitSteps {
  /** The program has nothing left to do, or its page is being closed. */
  beforeExit(): void;
  /** The process ends now. */
  exit(): void;
}

const registered = new Set<ExitSteps>();
const beforeExit = () => registered.forEach(steps => steps.beforeExit());
const exit = () => registered.forEach(steps => steps.exit());

function onPageHide(event: Event): void {
  // A page in the back/forward cache can resume.
  if (!(event as PageTransitionEvent).persisted) beforeExit();
}

/** Returns a function that unregisters the steps. */
export function atExit(steps: ExitSteps): () => void {
  if (registered.size === 0) listen();
  registered.add(steps);
  return () => {
    registered.delete(steps);
    if (registered.size === 0) stopListening();
  };
}

function listen(): void {
  if (isNode()) nodeModule("node:process").on("beforeExit", beforeExit).on("exit", exit);
  globalThis.addEventListener?.("pagehide", onPageHide);
}

function stopListening(): void {
  if (isNode()) nodeModule("node:process").off("beforeExit", beforeExit).off("exit", exit);
  globalThis.removeEventListener?.("pagehide", onPageHide);
}
