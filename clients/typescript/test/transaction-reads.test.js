// Tests `readMany`.

import assert from "node:assert/strict";
import {json} from "node:stream/consumers";

import {Float} from "../dist/index.js";
import {range, realHub, test} from "./support/fixtures.js";

const store = (member, values) =>
    member.state.batch(Object.entries(values).map(([stateKey, merge]) => ({stateKey, merge})));
const keysOf = request => JSON.parse(request.text).parts?.map(part => part.state_key) ?? request.url.split("/").at(-2);
/** A list for each read of several keys, and a string for each read of one key. */
const readsIn = requests => requests.filter(each => each.url.endsWith("/read")).map(keysOf);

const transfer = async tx => {
  await tx.readMany(["a", "b"]);
  (await tx.edit("a")).value.n--;
  (await tx.edit("b")).value.n++;
};

test("one request opens all keys for later reads and edits", async ({swarm, alice, connect, proxy}) => {
  await store(alice, {a: {n: 5}, b: {n: 6}});
  const {url, requests} = await proxy();
  await connect(url).bob.state.transact(async tx => {
    const values = await tx.readMany(["b", "absent", "a", "b"]);
    assert.deepEqual(values, [{n: 6}, undefined, {n: 5}, {n: 6}]);
    assert.throws(() => values[0].n++, /read-only/);
    await transfer(tx);
    assert.deepEqual([await tx.readMany(["a", "b"], {path: "/n"}), await tx.read("absent")], [[4, 7], undefined]);
    assert.deepEqual(await tx.readMany([]), []);
  });
  assert.deepEqual([readsIn(requests), requests.length], [[["b", "absent", "a"]], 2]);
  assert.equal(requests[0].headers["idempotency-key"], undefined);
  assert.deepEqual([await swarm.state.get("a"), await swarm.state.get("b")], [{n: 4}, {n: 7}]);
});

test("concurrent calls fetch each key once, and show the writes before them", async ({alice, connect, proxy}) => {
  await store(alice, {a: 1, b: 2, c: 3, d: [4]});
  const {url, requests} = await proxy();
  const [first, , , second] = await connect(url).bob.state.transact(tx => {
    const keys = ["a", "b"];
    const calls = [tx.readMany(keys), tx.set("b", 20), tx.append("d", 5), tx.readMany(["b", "c", "d"])];
    keys.length = 0;
    return Promise.all(calls);
  });
  assert.deepEqual([first, second, readsIn(requests)], [[1, 2], [20, 3, [4, 5]], [["a", "b"], ["c", "d"]]]);
});

test("an index opens the whole list, and floats and field names stay", async ({connect}) => {
  const {bob} = connect(realHub.url, {exactFloats: true});
  const item = {unit_price: new Float(2), taxRate: 1};
  await store(bob, {a: [item], b: []});
  assert.deepEqual(await bob.state.transact(tx => tx.readMany(["a", "b"], {path: "/0"})), [item, undefined]);
});

test("more than 100 keys take several requests", async ({alice, connect, proxy}) => {
  const keys = range(250).map(n => `key-${n}`);
  await store(alice, Object.fromEntries(keys.map((key, n) => [key, n])));
  const {url, requests} = await proxy();
  assert.deepEqual(await connect(url).bob.state.transact(tx => tx.readMany(keys)), range(250));
  assert.deepEqual(readsIn(requests).map(each => each.length), [100, 100, 50]);
});

test("large values arrive in several responses", async ({alice, connect, proxy}) => {
  const texts = Object.fromEntries(["a", "b", "c", "d"].map(key => [key, key.repeat(3_000_000)]));
  for (const [key, text] of Object.entries(texts)) await alice.state.set(key, text);
  const {url, requests} = await proxy();
  const values = await connect(url).bob.state.transact(tx => tx.readMany(Object.keys(texts)));
  assert(Object.values(texts).every((text, index) => values[index] === text));
  assert(requests.length > 1, "the hub has not shortened its response");
});

// With many checks, a read first goes without them.
for (const earlierReads of [0, 9]) {
  const readOthers = tx => tx.readMany(range(earlierReads).map(n => `absent-${n}`));

  test(`a shortened response does not tear the state after ${earlierReads} other reads`, async fixture => {
    const {alice, bob, connect, proxy} = fixture;
    await store(alice, {a: {n: 5}, b: {n: 5}, c: {n: 0}});
    let transfers = 0;
    const {url} = await proxy(async (request, response, ask) => {
      if (keysOf(request)[0] !== "a") return false;
      const {parts} = await json(await ask());
      if (transfers++ === 0) await bob.state.transact(transfer);
      return response.end(JSON.stringify({parts: parts.slice(0, 1)}));
    });
    const seen = [];
    await connect(url).alice.state.transact(async tx => {
      await readOthers(tx);
      seen.push(await tx.readMany(["a", "b", "c"], {path: "/n"}));
    });
    assert.deepEqual(seen, [[4, 6, 0]]);
  });
}

test("a response without parts is an error", async ({connect, proxy}) => {
  const {url} = await proxy((_, response) => response.end(`{"parts": []}`));
  await assert.rejects(connect(url).bob.state.transact(tx => tx.readMany(["a", "b"])), /returned 0 parts/);
});

test("wrong arguments commit nothing, and an ended transaction cannot read", async ({swarm, alice}) => {
  const failures = [
    [tx => tx.readMany("ab"), /the keys must be an array/],
    [tx => tx.readMany(["a", ""]), /must be a string that is not empty/],
    [tx => tx.readMany(["a"], "/n"), /must be an object/],
    [tx => tx.readMany([], {path: "n"}), /must be a JSON Pointer/],
  ];
  for (const [fail, expected] of failures) {
    await assert.rejects(alice.state.transact(tx => tx.increment("n").then(() => fail(tx).catch(String))), expected);
  }
  assert.equal(await swarm.state.get("n"), undefined);
  await assert.rejects((await alice.state.transact(tx => tx)).readMany([]), /has ended/);
});
