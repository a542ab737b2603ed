// Tests copies in a swarm that has reached its quota.

import assert from "node:assert/strict";
import {test} from "node:test";

import {Hub} from "../dist/index.js";
import {eventually, realHub} from "./support/fixtures.js";

test("a copy shows that its edit waits for room, and can make that room", async t => {
  await realHub.kill();
  await realHub.launch("--swarm-quota", "100kB");
  const hub = new Hub(realHub.url, {onWarning: () => {}});
  t.after(() => hub.close());
  const {state} = hub.swarm().join("ann");
  const text = "x".repeat(60_000);
  const copy = await state.copy("doc", "document", {initial: {old: text}});
  await assert.rejects(state.set("other", text), {code: "over_quota"});
  copy.edit(draft => void (draft.value.added = text));
  await eventually(() => copy.status.error?.code === "over_limit");
  copy.edit(draft => void delete draft.value.old);
  await copy.flush();
  assert.equal(copy.status.error, undefined);
  assert.deepEqual(await state.get("doc"), {added: text});

  copy.edit(draft => void (draft.value.typed = ""));
  await copy.flush();
  copy.appendText("/typed", text);
  await eventually(() => copy.status.error?.code === "over_limit");
  copy.edit(draft => void delete draft.value.added);
  await copy.flush();
  assert.deepEqual(await state.get("doc"), {typed: text});
});
