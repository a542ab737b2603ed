import assert from "node:assert/strict";

import {Float} from "../dist/index.js";
import {realHub, test} from "./support/fixtures.js";

// Python sends these for 1.0, 0.0, 0.5 and 2 ** 60.
const SENT = [new Float(1), new Float(0), 0.5, 2n ** 60n];

for (const [exactFloats, expected] of [[undefined, [1, 0, 0.5, 2n ** 60n]], [true, SENT]]) {
  test(`payloads, reads and streams have the right numbers if exactFloats is ${exactFloats}`, async ({connect}) => {
    const {alice} = connect(realHub.url, {exactFloats});
    await alice.tasks.add(SENT);
    await alice.state.set("key", SENT);
    const seen = [await alice.state.get("key")];
    await alice.work(job => seen.push(job.payload), {stopWhenIdle: true});
    for await (const {changes} of alice.state.follow()) {
      seen.push(changes[0].delta.replace);
      break;
    }
    assert.deepEqual(seen, [expected, expected, expected]);
  });
}

const TWO = new Float(2);
const exactReader = connect => connect(realHub.url, {exactFloats: true}).swarm;

test("a set's elements can be added again and removed as they were read", async ({alice, bob, connect}) => {
  const elements = [1.5, TWO, 3, {rate: TWO}, [TWO]];
  const removals = [
    element => alice.state.remove("set", element),
    element => alice.state.apply("set", [{op: "remove", element: structuredClone(element)}]),
    element => alice.state.batch([{stateKey: "set", ops: [{op: "remove", element}]}]),
  ];
  for (const remove of removals) {
    await bob.state.apply("set", elements.map(element => ({op: "add", element})));
    const read = await alice.state.get("set");
    for (const element of read) await alice.state.add("set", element);
    assert.equal((await exactReader(connect).state.get("set")).length, elements.length);
    for (const element of read) await remove(element);
    assert.deepEqual(await alice.state.get("set"), []);
  }
});

test("a number is removed in both forms, unless the client tells them apart", async ({alice, connect}) => {
  const exact = connect(realHub.url, {exactFloats: true}).alice;
  await exact.state.set("set", [2, TWO, 3, new Float(3)], {crdtType: "set"});
  await alice.state.remove("set", 2);
  await exact.state.remove("set", 3);
  assert.deepEqual(await exact.state.get("set"), [new Float(3)]);
});

test("writing a value back keeps the floats that the program has not changed", async ({alice, connect}) => {
  const exact = connect(realHub.url, {exactFloats: true}).alice;
  const stored = {kept: TWO, changed: TWO, whole: 2, list: [TWO, 2]};
  const writes = [
    value => alice.state.set("key", value),
    value => alice.state.batch([{stateKey: "key", value}]),
    value => alice.state.apply("key", [{op: "assign", value}]),
  ];
  for (const write of writes) {
    await exact.state.set("key", stored);
    await write({...structuredClone(await alice.state.get("key")), changed: 3});
    assert.deepEqual(await exact.state.get("key"), {...stored, changed: 3});
  }

  await exact.state.set("map", stored, {crdtType: "map"});
  await alice.state.put("map", "kept", (await alice.state.get("map")).kept);
  assert.deepEqual(await exact.state.get("map"), stored);

  await exact.memory.store("notes", "key", TWO);
  await alice.memory.store("notes", "key", (await alice.memory.retrieve("notes", "key")).value);
  assert.deepEqual((await exact.memory.retrieve("notes", "key")).value, TWO);
});

test("a float that the program has replaced does not come back", async ({alice, connect}) => {
  await alice.state.set("key", TWO);
  await alice.state.set("key", await alice.state.get("key") + 1);
  await alice.state.set("key", 2);
  assert.equal(await exactReader(connect).state.get("key"), 2);
});

test("an array or an object keeps its floats wherever it is sent", async ({alice, connect}) => {
  await alice.tasks.add({rate: TWO, changed: TWO, list: [1, TWO, 3]});
  await alice.work(({payload}) => {
    payload.changed++;
    payload.list.shift();
    return {payload};
  }, {stopWhenIdle: true});
  assert.deepEqual(
      (await exactReader(connect).tasks.get(1)).result, {payload: {rate: TWO, changed: 3, list: [TWO, 3]}});
});
