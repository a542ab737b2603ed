import {isNode, nodeModule} from "./node-modules.js";

/** Resolves in a later turn of the event loop, after all promise callbacks that wait for nothing else. */
export function nextTurn(): Promise<void> {
  if (isNode()) return nodeModule("node:timers/promises").setImmediate();
  // A browser delays the timers of a background tab by up to a minute, but not its messages.
  if (typeof MessageChannel === "undefined") return new Promise(resolve => setTimeout(resolve, 0));
  return new Promise(resolve => {
    const {port1, port2} = new MessageChannel();
    port1.onmessage = () => resolve(port1.close());
    port2.postMessage(null);
  });
}
