import assert from "node:assert/strict";

import {collect, eventually, range, realHub, test} from "./support/fixtures.js";

const LOCK = {
  names: ["total"],
  leaseMs: 60_000
};
const addOne = async ({state}) => state.set("total", (await state.get("total") ?? 0) + 1);

async function addOneUnderPlainLock(member) {
  const {token} = await member.locks.acquire(LOCK);
  await addOne(member);
  await member.locks.release(token);
}

const HANDLERS = {
  "nested blocks": [undefined, bob => bob.locks.hold(LOCK, () => bob.locks.hold(LOCK, () => addOne(bob)))],
  "plain locks": [undefined, addOneUnderPlainLock],
  "a task's files": [["a.txt"], bob => addOne(bob).then(() => bob.locks.hold({files: ["a.txt"]}, () => {}))],
};
for (const [name, [files, handler]] of Object.entries(HANDLERS)) {
  test(`${name} exclude the other handlers of a worker`, async ({bob, warnings}) => {
    await bob.tasks.addPlan(range(4).map(payload => ({payload, files})));
    await bob.work(() => handler(bob), {concurrency: 4, stopWhenIdle: true});
    assert.deepEqual([await bob.state.get("total"), warnings], [4, []]);
  });
}

for (const [name, [files, handler]] of Object.entries(HANDLERS)) {
  test(`${name} exclude the other handlers, but not the block around the worker`, async ({bob, warnings}) => {
    await bob.tasks.addPlan(range(4).map(payload => ({payload, files})));
    const options = {concurrency: 4, stopWhenIdle: true, graceMs: 0, signal: AbortSignal.timeout(30_000)};
    await bob.locks.hold({...LOCK, files: ["*.txt"]}, () => bob.work(() => handler(bob), options));
    assert.deepEqual([await bob.state.get("total"), warnings], [4, []]);
  });
}

test("concurrent blocks exclude each other, and blocks nest to any depth", async ({bob}) => {
  const addFour = () => Promise.all(range(4).map(() => bob.locks.hold(LOCK, () => addOne(bob))));
  const nest = levels => levels === 0 ? addOne(bob) : bob.locks.hold(LOCK, () => nest(levels - 1));
  await addFour();
  await bob.locks.hold(LOCK, addFour);
  await nest(34);
  assert.equal(await bob.state.get("total"), 9);
});

test("a call waits by default only for its own agent", async ({alice, bob}) => {
  const {token} = await bob.locks.acquire({...LOCK, scope: ["elsewhere"]});
  await assert.rejects(alice.locks.hold(LOCK, assert.fail), {code: "reserved"});
  await assert.rejects(bob.locks.hold({...LOCK, waitMs: 0}, assert.fail), {code: "reserved"});
  const waiting = bob.locks.hold({...LOCK, idempotencyKey: "once"}, () => "held");
  await eventually(() => realHub.waits());
  await bob.locks.release(token);
  assert.equal(await waiting, "held");
});

test("stopWhenIdle waits for a task whose files this agent has locked, but for no other", async ({bob}) => {
  await bob.tasks.addPlan([{payload: 1, files: ["a"], requiredCapabilities: ["gpu"]}, {payload: 2, files: ["a"]}]);
  const {token} = await bob.locks.acquire({files: ["a"], leaseMs: 60_000, scope: ["elsewhere"]});
  const working = bob.work(job => job.attempt, {stopWhenIdle: true});
  await eventually(() => realHub.waits());
  await bob.locks.release(token);
  await working;
  assert.deepEqual((await collect(bob.tasks.list())).map(task => task.result), [undefined, 1]);
});

test("a lock that expires while the event loop is blocked is an error", async ({bob}) => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  await assert.rejects(bob.locks.hold({...LOCK, leaseMs: 100}, block), {code: "reservation_lost"});
});
