import assert from "node:assert/strict";

import {EditRejectedError, HubError, TaskNotCompletedError} from "../dist/index.js";
import {eventually, test} from "./support/fixtures.js";

const HOSTILE = "é\x1b[31m\x9b\x7f\r\n\u202e\u2066\u200f\u2028👩\u200d💻";
const ESCAPED = "é\\u001b[31m\\u009b\\u007f\\r\\n\\u202e\\u2066\\u200f\\u2028👩\u200d💻";

test("a warning escapes the text of another agent", async ({alice, bob, warnings}) => {
  await alice.tasks.add(HOSTILE, {maxAttempts: 1});
  const stop = new AbortController();
  const working = bob.work(job => Promise.reject(new Error(job.payload)), {signal: stop.signal});
  await eventually(() => warnings.length > 0);
  stop.abort();
  await working;
  assert.deepEqual(warnings, [`task 1: Error: ${ESCAPED}`]);
});

test("an error escapes its message, and keeps the original text in its fields", () => {
  const rejected = new HubError({status: 409, code: "reserved", detail: HOSTILE}, "POST /");
  const errors = [
    rejected,
    new EditRejectedError(HOSTILE, "merge_conflict", "", []),
    new TaskNotCompletedError({number: 1, state: "dead", failures: [{reason: HOSTILE}]}),
  ];
  for (const error of errors) assert(error.stack.includes(ESCAPED), error.name);
  assert.equal(rejected.problem.detail, HOSTILE);
});
