// Describes a worker's tasks and errors, for warnings and for the hub.

import {TaskFailure} from "./job.js";
import type {ClaimedTask} from "./tasks.js";

const MAX_REASON_BYTES = 1024;

export function labelFor(task: ClaimedTask<unknown>): string {
  return `task ${task.number ?? task.id}`;
}

/** Describes anything that can be thrown, as well-formed text within the hub's limit. */
export function reasonFor(error: unknown): string {
  let text: string;
  try {
    text = error instanceof TaskFailure ? error.message : String(error);
  } catch {
    text = "";
  }
  const bytes = new Uint8Array(MAX_REASON_BYTES);
  const {written} = new TextEncoder().encodeInto(text.trim() || "the handler failed without a message", bytes);
  return new TextDecoder().decode(bytes.subarray(0, written));
}
