import assert from "node:assert/strict";

import {test} from "./support/fixtures.js";

test("undo removes a streamed draft but keeps the typing inside it, and redo restores it", async context => {
  const {swarm, alice: kim, bob: drafter} = context;
  await swarm.setPolicy({pattern: "ticket", merge: {"/reply": "text"}});
  await kim.state.merge("ticket", {reply: "Dear Sam, "});
  const [typed, streamed] = [await kim.state.copy("ticket"), await drafter.state.copy("ticket")];
  const stream = async tokens => {
    for (const token of tokens) {
      streamed.appendText("/reply", token);
      await streamed.flush();
    }
  };
  await stream(["your ", "order ", "has "]);
  await typed.flush();
  const inside = "Dear Sam, your ".length;
  typed.replaceText("/reply", inside, inside, "LAST ");
  await typed.flush();
  await stream(["been ", "sent."]);
  const whole = "Dear Sam, your LAST order has been sent.";
  const shown = async () => (await typed.flush(), typed.value.reply);

  const preview = await kim.state.undo("ticket", {agent: "bob", dryRun: true});
  assert.deepEqual([preview.revision, preview.changes.length, await shown()], [null, 1, whole]);
  const {revision, conflicts = []} = await kim.state.undo("ticket", {agent: "bob"});
  assert.deepEqual([await shown(), conflicts], ["Dear Sam, LAST ", []]);
  await kim.state.redo("ticket", {revision});
  assert.equal(await shown(), whole);
});

test("each undo goes one change back, and a repeated request counts once", async ({alice, bob}) => {
  for (const n of [1, 2, 3]) await bob.state.put("ticket", "n", n);
  for (const idempotencyKey of ["same", "same"]) await alice.state.undo("ticket", {agent: "bob", idempotencyKey});
  assert.deepEqual(await alice.state.get("ticket"), {n: 2});
  await alice.state.undo("ticket", {agent: "bob"});
  assert.deepEqual(await alice.state.get("ticket"), {n: 1});
  assert.equal((await alice.state.undo("ticket", {agent: "nobody"})).revision, null);
});

test("undo refuses a change of several keys, and missing arguments", async ({alice, bob}) => {
  await bob.state.batch([{stateKey: "a", value: 1}, {stateKey: "b", value: 1}]);
  await assert.rejects(alice.state.undo("a", {agent: "bob"}), {status: 422});
  await assert.rejects(alice.state.undo("a"), TypeError);
  await assert.rejects(alice.state.undo(undefined, {agent: "bob"}), TypeError);
  await assert.rejects(alice.state.redo("a", {revision: null}), /nothing to redo/);
  assert.equal(await alice.state.get("a"), 1);
});
