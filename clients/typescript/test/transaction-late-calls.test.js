// The ways in which JavaScript can leave a transaction's call behind. Tests/Scenarios has those of all clients.

import assert from "node:assert/strict";

import {deferred, range, test} from "./support/fixtures.js";

const valuesOf = (swarm, ...keys) => Promise.all(keys.map(key => swarm.state.get(key)));

/** Awaits `promise` behind that many async functions. */
const nested = async (depth, promise) => await (depth > 0 ? nested(depth - 1, promise) : promise);

test("an async forEach commits if each callback makes one call", async ({swarm, alice}) => {
  await alice.state.transact(tx => {
    ["a", "b"].forEach(async key => await tx.set(key, 1));
    ["c", "d"].forEach(async key => (await nested(50, tx.edit(key, {initial: {n: 0}}))).value.n++);
    ["e", "f"].forEach(async key => (await tx.edit(key, {initial: 0})).value++);
  });
  assert.deepEqual(await valuesOf(swarm, ..."abcdef"), [1, 1, {n: 1}, {n: 1}, 1, 1]);
});

test("the code after a read runs before the next call, so its write is in time", async ({swarm, alice}) => {
  await alice.state.transact(async tx => {
    ["a"].forEach(async key => tx.set(key, await nested(1, tx.read(key)) ?? 1));
    await tx.increment("b");
  });
  assert.deepEqual(await valuesOf(swarm, "a", "b"), [1, 1]);
});

test("a late write fails the transaction, however many promises come before it", async ({swarm, alice}) => {
  const change = tx => {
    void tx.increment("a");
    nested(500, tx.read("b")).then(() => tx.set("b", 1)).catch(() => {});
  };
  await assert.rejects(alice.state.transact(change), /returned before tx.set\("b"\) had finished/);
  assert.deepEqual(await valuesOf(swarm, "a", "b"), [undefined, undefined]);
});

test("a write after the commit was sent is rejected alone", async ({swarm, connect, proxy}) => {
  const late = deferred();
  let kept;
  const {url} = await proxy(async () => late.resolve(await kept.increment("b").catch(String)));
  await connect(url).bob.state.transact(tx => (kept = tx).increment("a"));
  assert.match(await late.promise, /has ended/);
  assert.deepEqual(await valuesOf(swarm, "a", "b"), [1, undefined]);
});

test("a failed read fails the transaction only if something waits for its value", async ({swarm, alice}) => {
  const ignore = () => {};
  const failing = tx => tx.read("b", {path: "no pointer"});
  await alice.state.transact(tx => void[tx.increment("a"), failing(tx).catch(ignore)]);
  const uses = [
    (tx, read) => void read.then(value => tx.set("b", value), ignore),
    async (tx, read) => await read.catch(ignore),
    (tx, read) => tx.read("c").then(() => read).catch(ignore),
  ];
  for (const use of uses) {
    await assert.rejects(alice.state.transact(tx => (tx.increment("a"), use(tx, failing(tx)))), /JSON Pointer/);
  }
  assert.equal(await swarm.state.get("a"), 1);
});

test("reads that the function returns without awaiting them have their values", async ({alice}) => {
  await alice.state.set("k0", 7);
  const reads = await alice.state.transact(tx => range(2).map(n => tx.read(`k${n}`)));
  assert.deepEqual(await Promise.all(reads), [7, undefined]);
});

test("an endless chain of reads ends", async ({alice}) => {
  const poll = tx => tx.read("a").then(() => poll(tx));
  await assert.rejects(alice.state.transact(tx => void poll(tx).catch(() => {})), /a chain of reads/);
});

test("an abort during the wait for an unawaited call commits nothing", async ({swarm, connect, proxy}) => {
  const controller = new AbortController();
  const {url} = await proxy(() => (controller.abort(), true));
  const change = tx => void[tx.increment("a"), tx.read("b")];
  await assert.rejects(connect(url).bob.state.transact(change, {signal: controller.signal}), {name: "AbortError"});
  assert.equal(await swarm.state.get("a"), undefined);
});
