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
