import assert from "node:assert/strict";

import {Float, HubError} from "../dist/index.js";
import {collect, range, realHub, test} from "./support/fixtures.js";
import {Random} from "./support/random.js";
import {randomValue} from "./support/values.js";

async function fill(member, count) {
  for (const thousand of range(count / 1000)) {
    await member.state.batch(range(1000).map(index => ({stateKey: `k${thousand * 1000 + index}`, value: index})));
  }
}

test("counters, sets, maps and registers are written and read", async ({swarm, alice}) => {
  assert.equal((await alice.state.increment("count", 2n ** 60n + 1n)).value, 2n ** 60n + 1n);
  await alice.state.apply("tags", [2, new Float(2), "x"].map(element => ({op: "add", element})));
  await alice.state.remove("tags", new Float(2));
  await alice.state.add("tags", "y");
  assert.deepEqual(new Set(await swarm.state.get("tags")), new Set([2, "x", "y"]));
  await alice.state.put("map", "snake_case", {camelCase: 1, snake_case: 2});
  await alice.state.put("map", "gone", null);
  await alice.state.removeField("map", "gone");
  const {value, crdtType, agentId} = await swarm.state.read("map");
  assert.deepEqual([value, crdtType, agentId], [{snake_case: {camelCase: 1, snake_case: 2}}, "map", "alice"]);
  assert.deepEqual([await alice.state.delete("map"), await alice.state.delete("never")], [true, false]);
  assert.equal(await swarm.state.get("map"), undefined);
});

test("random values come back from the hub unchanged", async ({alice, connect}) => {
  const values = range(1000).map(seed => randomValue(new Random(seed + 1)));
  await alice.state.set("values", values);
  assert.deepEqual(await connect(realHub.url, {exactFloats: true}).swarm.state.get("values"), values);
  await alice.state.set("float", new Float(2));
  assert.equal(await connect(realHub.url, {exactFloats: false}).swarm.state.get("float"), 2);
});

test("keys can have any characters", async ({swarm, alice}) => {
  const key = "a/../b?c#d %+&é😀";
  await alice.state.set(key, null);
  assert.equal(await swarm.state.get(key), null);
  assert.deepEqual((await collect(swarm.state.keys({prefix: key}))).map(each => each.stateKey), [key]);
  await assert.rejects(swarm.state.read(""), /state key must be a string that is not empty/);
  await assert.rejects(swarm.state.read("\ud800"), /surrogate/);
  await assert.rejects(swarm.state.read(".."), {code: "invalid"});
});

test("a rejection has the hub's code and details", async ({alice}) => {
  const {revision} = await alice.state.set("key", 1);
  const error = await alice.state.set("key", 2, {ifRevision: 0}).catch(error => error);
  assert(error instanceof HubError);
  assert.deepEqual([error.code, error.problem.current], ["condition_failed", revision]);
  await assert.rejects(alice.state.set("key", 2, {ifRevison: 0}), {status: 422, message: /if_revison/});
  await assert.rejects(alice.state.set("key", "x".repeat(21 << 20)), {status: 413});
  await assert.rejects(alice.state.set("key", NaN), TypeError);
});

test("any text can be an idempotency key", async ({swarm, alice}) => {
  const keys = ["plain", " plain", "\"plain\"", "é\n", "x".repeat(300)];
  for (const idempotencyKey of [...keys, ...keys]) await alice.state.increment("count", 1, {idempotencyKey});
  assert.equal(await swarm.state.get("count"), keys.length);
});

test("a read can wait for a revision, or go back to one", async ({swarm, alice}) => {
  const {revision} = await alice.state.set("key", "old");
  await assert.rejects(swarm.state.get("key", {atLeast: revision + 1, waitMs: 20}), {code: "not_reached"});
  const waiting = swarm.state.get("key", {atLeast: revision + 1, waitMs: Infinity});
  await alice.state.set("key", "new");
  assert.deepEqual([await waiting, await swarm.state.get("key", {at: revision})], ["new", "old"]);
});

test("lists and backlogs of several pages are complete", async ({swarm, alice}) => {
  await fill(alice, 3000);
  assert.equal((await collect(swarm.state.keys())).length, 3000);
  const {changes, cursor} = await swarm.state.changes({as: "value"});
  assert.equal(changes.length, 3000);
  await alice.state.delete("k7");
  assert.deepEqual((await swarm.state.changes({since: cursor})).changes.map(each => each.deleted), [true]);
});

test("a stream delivers a large backlog once, then live changes, and ends with the swarm", async fixture => {
  const {hub, swarm, alice} = fixture;
  await fill(alice, 3000);
  const stream = swarm.state.follow();
  const keys = [];
  for (let cursor; cursor === undefined;) {
    const {value} = await stream.next();
    keys.push(...value.changes.map(change => change.stateKey));
    cursor = value.cursor;
  }
  assert.deepEqual([keys.length, new Set(keys).size], [3000, 3000]);
  await alice.state.set("live", 1);
  assert.deepEqual((await stream.next()).value.changes.map(change => change.stateKey), ["live"]);
  await hub.deleteSwarm(swarm.name);
  assert.deepEqual(await collect(stream), []);
  assert(!(await collect(hub.swarms())).includes(swarm.name));
});

test("a snapshot of several pages arrives as one batch", async ({connect, proxy}) => {
  const page = (keys, rest) => ({changes: keys.map(key => ({state_key: key})), snapshot: true, more: true, ...rest});
  const pages = [
    page(["pruned"], {began: 1, next: "p1"}),
    page(["a", "b"], {began: 2, next: "p2"}),
    page(["a", "c"], {began: 2, more: false, cursor: "end"}),
  ];
  const {url} = await proxy(({headers}, response) => {
    if (!headers.accept) return response.end(JSON.stringify(pages.shift()));
    response.setHeader("content-type", "text/event-stream");
    return response.end(`event: snapshot\ndata: ${JSON.stringify(pages[0])}\n\n`);
  });
  const {value} = await connect(url).swarm.state.follow({since: 1}).next();
  assert.deepEqual(value, {changes: ["b", "a", "c"].map(stateKey => ({stateKey})), cursor: "end", snapshot: true});
});

test("a stream from the head misses nothing if its first connection fails", async ({alice, connect, proxy}) => {
  await alice.state.set("p/before", 1);
  let hasFailed = false;
  const {url} = await proxy(async (request, response) => {
    if (hasFailed || !request.url.includes("/changes")) return false;
    await alice.state.batch([{stateKey: "p/between", value: 1}, {stateKey: "other", value: 1}]);
    hasFailed = true;
    return response.destroy();
  });
  const {value} = await connect(url).swarm.state.follow({since: "head", prefix: "p/"}).next();
  assert.deepEqual(value.changes.map(change => change.stateKey), ["p/between"]);
});

test("an abort ends a stream that is waiting", async ({swarm, alice, hub}) => {
  await alice.state.set("key", 1);
  const controller = new AbortController();
  const stream = swarm.state.follow({signal: controller.signal});
  await stream.next();
  const next = stream.next();
  controller.abort(new Error("enough"));
  await assert.rejects(next, /enough/);
  await assert.rejects(hub.swarm("missing").state.follow().next(), {code: "unknown_swarm"});
});

test("a swarm keeps its settings when it is created again", async ({hub, swarm}) => {
  await hub.createSwarm(swarm.name, {settings: {limits: {valueBytes: 1000}}});
  await hub.createSwarm(swarm.name);
  assert.equal((await swarm.status()).limits.valueBytes, 1000);
});
