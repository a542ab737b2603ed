import {after} from "../../abort.js";
import {UnreachableError} from "../../errors.js";
import type {Endpoint} from "../../transport/endpoint.js";

/** A shorter time reports a stall sooner, but sends more probes over a slow network. */
const PROBE_AFTER_MS = 2000;

/**
 * Finds out whether a browser holds back a slow request, by sending a plain request. An open stream keeps working
 * while all six connections to its hub are taken. Returns a function that ends the watch.
 */
export function watchForStall(endpoint: Endpoint, onStall: (error: Error) => void): () => void {
  const advice = endpoint.http.adviceFor?.("silence");
  if (!advice) return () => {};
  let isWaiting = true;
  const cancel = after(PROBE_AFTER_MS, async () => {
    if (await endpoint.isReady() || !isWaiting) return;
    onStall(new UnreachableError(`requests to ${endpoint.url} get no response; ${advice}`, true, undefined));
  });
  return () => {
    isWaiting = false;
    cancel();
  };
}
