/**
 * Records each test's CPU time, including its child processes, if `node --test` gets this file with `--import`.
 *
 * It appends a JSON line for each test to `cpu-times.jsonl` in the folder TEST_RESULTS. Without Linux's /proc, the times
 * are 0.
 */
import {appendFileSync, readdirSync, readFileSync} from "node:fs";
import {basename, join} from "node:path";
import {afterEach, beforeEach} from "node:test";
import {isMainThread} from "node:worker_threads";

const TICKS_PER_SECOND = 100;

/** Counts running descendants, and ended ones that their parent has waited for. */
function treeTicks(pid) {
  let ticks = 0;
  try {
    // The fields after the name include the user and system time of the process and of its ended children.
    const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1).split(" ");
    for (const field of fields.slice(11, 15)) ticks += Number(field);
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      const children = readFileSync(`/proc/${pid}/task/${thread}/children`, "latin1").match(/\d+/g) ?? [];
      for (const child of children) ticks += treeTicks(child);
    }
  } catch (error) {
    // A process or a thread can end between two reads.
    if (error.code !== "ENOENT" && error.code !== "ESRCH") throw error;
  }
  return ticks;
}

const file = basename(process.argv[1] ?? "");
// The worker threads and forks that a test starts inherit `--import`.
if (isMainThread && file.endsWith(".test.js")) {
  const starts = new WeakMap();
  beforeEach(test => starts.set(test, treeTicks(process.pid)));
  afterEach(test => {
    const seconds = Math.max(0, treeTicks(process.pid) - starts.get(test)) / TICKS_PER_SECOND;
    const line = JSON.stringify({name: `${file}: ${test.name}`, seconds});
    appendFileSync(join(process.env.TEST_RESULTS, "cpu-times.jsonl"), `${line}\n`);
  });
}
