// Tests the settlement of a refused edit together with the edits that followed it.

import assert from "node:assert/strict";

import {MergeConflict} from "../dist/index.js";
import {collect, startSwitch, test} from "./support/fixtures.js";

const item = (by, note = "") => ({id: "new", by, note});
const keptIds = async swarm => (await collect(swarm.state.conflicts())).map(each => each.id).reverse();

/** Both agents add the same item, and Bob then edits his twice. Returns the IDs of his three refused edits. */
async function refuseEdits({swarm, alice, connect, proxy}) {
  await alice.state.merge("plan", {items: []});
  const {url, setOnline} = await startSwitch(proxy);
  setOnline(true);
  const copy = await connect(url).bob.state.copy("plan");
  setOnline(false);
  copy.edit(draft => draft.value.items.push(item("bob")));
  for (const note of ["first", "second"]) copy.edit(draft => draft.value.items[0].note = note);
  await alice.state.edit("plan", [{op: "append", path: "/items", value: item("alice")}]);
  setOnline(true);
  await assert.rejects(copy.flush(), {name: "EditRejectedError", otherCount: 2});
  await copy.close();
  return keptIds(swarm);
}

const SETTLEMENTS = [
  [{discard: true}, item("alice")],
  [{prefer: "stored"}, item("alice")],
  [{prefer: "written"}, item("bob", "second")],
];
for (const [settlement, expected] of SETTLEMENTS) {
  test(`${JSON.stringify(settlement)} settles an edit with its followers`, async fixture => {
    const {swarm, bob} = fixture;
    const [first] = await refuseEdits(fixture);
    await bob.state.settle(first, {...settlement, withFollowers: true});
    assert.deepEqual([await swarm.state.get("plan"), await keptIds(swarm)], [{items: [expected]}, []]);
  });
}

test("a new conflict applies nothing, and names the edit to settle again", async fixture => {
  const {swarm, alice, bob} = fixture;
  const [first] = await refuseEdits(fixture);
  await alice.state.merge("plan", {items: [item("carol", "later")]}, {base: await alice.state.read("plan")});
  const settlement = {prefer: "written", withFollowers: true};
  const error = await bob.state.settle(first, settlement).catch(error => error);
  assert(error instanceof MergeConflict, JSON.stringify(error));
  assert.deepEqual(await swarm.state.get("plan"), {items: [item("carol", "later")]});
  await bob.state.settle(error.conflictId, settlement);
  assert.deepEqual([await swarm.state.get("plan"), await keptIds(swarm)], [{items: [item("bob", "second")]}, []]);
});

test("choices cannot settle followers", async fixture => {
  const ids = await refuseEdits(fixture);
  await assert.rejects(
      fixture.bob.state.settle(ids[0], {choices: ["written"], withFollowers: true}), {code: "invalid"});
  assert.deepEqual(await keptIds(fixture.swarm), ids);
});

test("withFollowers: false leaves the followers", async fixture => {
  const [first, ...followers] = await refuseEdits(fixture);
  await fixture.bob.state.settle(first, {discard: true, withFollowers: false});
  assert.deepEqual(await keptIds(fixture.swarm), followers);
});
