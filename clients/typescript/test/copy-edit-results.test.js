import assert from "node:assert/strict";

import {test} from "./support/fixtures.js";

test("a handle can be written as JSON", async ({alice}) => {
  const copy = await alice.state.copy("pages", "counter");
  const handle = copy.edit(draft => draft.value += 1);
  await handle.wait();
  await alice.state.set("outcome", {handle});
  assert.deepEqual([copy.value, await alice.state.get("outcome")], [1, {handle: {status: "accepted"}}]);
  await copy.close();
});

test("a handler that returns a handle has no result", async ({alice}) => {
  const copy = await alice.state.copy("pages", "counter");
  const {id} = await alice.tasks.add(1);
  await alice.work(job => copy.edit(draft => draft.value += job.payload), {stopWhenIdle: true});
  await copy.close();
  const {state, result} = await alice.tasks.get(id);
  assert.deepEqual([state, result ?? null, copy.value], ["completed", null, 1]);
});
