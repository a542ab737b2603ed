import assert from "node:assert/strict";

import {EditRejectedError, HubError, MoaiFlowError} from "../dist/index.js";

import {test} from "./support/fixtures.js";

test("an edit that is too large throws a RangeError that is also an EditRejectedError", async ({alice}) => {
  const copy = await alice.state.copy("log");
  assert.throws(() => copy.edit(draft => draft.value.text = "x".repeat(2 ** 23)), error => {
    assert.ok([RangeError, EditRejectedError, MoaiFlowError].every(type => error instanceof type));
    assert.deepEqual([error.name, error.code, error.key], ["RangeError", "value_too_large", "log"]);
    return !(error instanceof HubError);
  });
  for (const other of [new RangeError(), null, "text"]) assert.ok(!(other instanceof EditRejectedError));
  await copy.close();
});

test("React can call a handle", async ({alice}) => {
  const copy = await alice.state.copy("pages", "counter");
  const handle = copy.edit(draft => draft.value += 1);
  assert.equal(handle(), handle);
  assert.equal(handle.call(undefined), handle);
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
