// Tests the claims that a worker sends with its completions.

import assert from "node:assert/strict";
import {AsyncLocalStorage} from "node:async_hooks";
import {buffer} from "node:stream/consumers";

import {collect, deferred, eventually, range, test} from "./support/fixtures.js";

const add = (member, count) => member.tasks.addPlan(range(count).map(payload => ({payload, maxAttempts: 1})));
const statesOf = async swarm => (await collect(swarm.tasks.list())).map(task => `${task.state} ${task.attempt}`);
const actionOf = request => request.url.split("/").at(-1);
const hasClaim = request => actionOf(request) === "complete" && "claim" in JSON.parse(request.text);

/** Asks the hub, and returns a function that passes its response on. */
async function holdResponse(response, ask) {
  const reply = await ask();
  const body = await buffer(reply);
  return () => response.writeHead(reply.statusCode).end(body);
}

test("with one slot and a full queue, a task costs one request", async ({alice, connect, proxy}) => {
  await add(alice, 10);
  const {url, requests, bodies} = await proxy();
  const seen = [];
  const handler = job => void seen.push([job.payload, job.lease.leaseMs]);
  await connect(url).bob.work(handler, {leaseMs: 90_000, stopWhenIdle: true});
  assert.deepEqual(seen, range(10).map(payload => [payload, 90_000]));
  assert.deepEqual(requests.map(actionOf), ["claim", ...Array(10).fill("complete"), "claim"]);
  assert.deepEqual(bodies("/complete")[0].claim, {count: 1, lease_ms: 90_000, separate_files: true, steps: true});
});

test("a transaction claims the next task with its first commit", async ({swarm, alice, connect, proxy}) => {
  await add(alice, 3);
  const {url, requests} = await proxy();
  let runs = 0;
  const handler = () => async tx => {
    (await tx.edit("count", {initial: {n: 0}})).value.n++;
    if (++runs <= 2) await alice.state.edit("count", [{op: "increment", path: "/n", by: 10}]);
  };
  assert.equal((await connect(url).bob.work(handler, {stopWhenIdle: true})).completed, 3);
  const actions = requests.map(each => hasClaim(each) ? "both" : actionOf(each)).filter(each => each !== "read");
  assert.deepEqual(actions, ["claim", "both", "release", "complete", "complete", "claim", "both", "both", "claim"]);
  assert.deepEqual([await swarm.state.get("count"), await statesOf(swarm)], [{n: 23}, Array(3).fill("completed 1")]);
});

test("a rejected completion does not add to the tasks that a worker holds", async ({swarm, alice, bob}) => {
  await swarm.setPolicy({pattern: "strict", schema: {type: "integer"}});
  await add(alice, 30);
  const held = [];
  const handler = async job => {
    held.push((await collect(swarm.tasks.list({state: "leased"}))).length);
    if (job.payload % 3 === 0) job.writes.push({stateKey: "strict", merge: "text"});
  };
  assert.deepEqual(
      await bob.work(handler, {stopWhenIdle: true}), {completed: 20, failed: 10, released: 0, suspended: 0, lost: 0});
  assert.deepEqual(held, Array(30).fill(1));
  assert.deepEqual(await statesOf(swarm), range(30).map(n => n % 3 === 0 ? "dead 1" : "completed 1"));
});

test("in a batch, only the accepted completions get a next task", async ({swarm, alice, connect, proxy}) => {
  await swarm.setPolicy({pattern: "strict", schema: {type: "integer"}});
  await add(alice, 6);
  const {url, bodies} = await proxy();
  const handler = job => void (job.payload === 0 && job.writes.push({stateKey: "strict", merge: "text"}));
  await connect(url).bob.work(handler, {concurrency: 3, stopWhenIdle: true});
  assert.deepEqual([bodies("/tasks/complete")[0].claim.count, bodies("/release").length], [3, 1]);
  assert.deepEqual(await statesOf(swarm), ["dead 1", ...Array(5).fill("completed 1")]);
});

for (const patienceMs of [30_000, 0]) {
  test(`a lost response loses no lease with a patience of ${patienceMs} ms`, async fixture => {
    const {swarm, alice, connect, proxy} = fixture;
    await add(alice, 2);
    const {url, requests, bodies} = await proxy(async (request, response, ask) => {
      if (request !== requests.find(hasClaim)) return false;
      await buffer(await ask());
      return response.destroy();
    });
    // The first regular renewal would take 20 minutes.
    const handler = job => job.payload === 1 ? eventually(() => bodies("/renew").length) : undefined;
    const summary = await connect(url, {patienceMs}).bob.work(handler, {leaseMs: 3_600_000, stopWhenIdle: true});
    assert.deepEqual(summary, {completed: 2, failed: 0, released: 0, suspended: 0, lost: 0});
    assert.deepEqual(await statesOf(swarm), ["completed 1", "completed 1"]);
    const keys = requests.filter(hasClaim).map(each => each.headers["idempotency-key"]);
    assert.deepEqual(keys.map(key => key === keys[0]), [true, true, false]);
  });
}

test("a completion without any response is given up after the time of one lease", async fixture => {
  const {alice, connect, proxy} = fixture;
  await add(alice, 1);
  const {url} = await proxy((request, response) => hasClaim(request) && response.destroy());
  const summary = await connect(url, {patienceMs: 0}).bob.work(() => 1, {leaseMs: 900, stopWhenIdle: true});
  assert.deepEqual(summary, {completed: 0, failed: 0, released: 0, suspended: 0, lost: 1});
});

test("a stopping worker sends no claim with its completion", async ({swarm, alice, connect, proxy}) => {
  await add(alice, 2);
  const {url, requests} = await proxy();
  const controller = new AbortController();
  await connect(url).bob.work(() => controller.abort(), {signal: controller.signal});
  assert.deepEqual([requests.map(actionOf), requests.some(hasClaim)], [["claim", "complete"], false]);
  assert.deepEqual(await statesOf(swarm), ["completed 1", "ready 0"]);
});

for (const ending of ["a shutdown", "close"]) {
  for (const fate of ["late", "lost"]) {
    test(`${ending} releases the leases of a ${fate} response`, async ({swarm, alice, connect, proxy}) => {
      await add(alice, 4);
      const controller = new AbortController();
      let closed;
      const {url, requests} = await proxy(async (request, response, ask) => {
        if (request !== requests.find(hasClaim)) return false;
        const respond = await holdResponse(response, ask);
        closed = ending === "close" ? hub.close() : controller.abort();
        return fate === "lost" ? response.destroy() : respond();
      });
      const {hub, bob} = connect(url);
      const summary = await bob.work(() => 1, {concurrency: 2, signal: controller.signal});
      await closed;
      assert.deepEqual(summary, {completed: 2, failed: 0, released: 0, suspended: 0, lost: 0});
      assert.deepEqual(await statesOf(swarm), ["completed 1", "completed 1", "ready 0", "ready 0"]);
    });
  }
}

test("a completion's claim keeps tasks with the same files apart", async ({alice, bob}) => {
  const files = ["shared.txt"];
  await alice.tasks.addPlan([{payload: "first", files}, {payload: "a"}, {payload: "second", files}, {payload: "b"}]);
  const order = [];
  const handler = async ({payload}) => {
    if (payload === "first") await eventually(() => order.includes("b"));
    order.push(payload);
  };
  await bob.work(handler, {concurrency: 2, stopWhenIdle: true});
  assert.deepEqual(order, ["a", "b", "first", "second"]);
});

test("free slots get the tasks that a completion has unblocked during an empty claim", async fixture => {
  const {alice, connect, proxy} = fixture;
  const dependents = range(2).map(() => ({payload: "dependent", dependsOn: ["root"]}));
  await alice.tasks.addPlan([{payload: "root", name: "root"}, ...dependents]);
  const [foundNothing, oneStarted] = [deferred(), deferred()];
  const {url, requests} = await proxy(async (request, response, ask) => {
    if (request !== requests[1]) return false;
    const respond = await holdResponse(response, ask);
    foundNothing.resolve();
    await oneStarted.promise;
    return respond();
  });
  let started = 0;
  const handler = job => {
    if (job.payload === "root") return foundNothing.promise;
    started++;
    oneStarted.resolve();
    return eventually(() => started === 2);
  };
  const summary = await connect(url).bob.work(handler, {concurrency: 2, stopWhenIdle: true});
  assert.deepEqual(summary, {completed: 3, failed: 0, released: 0, suspended: 0, lost: 0});
});

test("a handler runs in the worker's async context, not in the previous handler's", async ({alice, bob}) => {
  await add(alice, 3);
  const context = new AsyncLocalStorage();
  const seen = [];
  const handler = async () => {
    seen.push(context.getStore());
    await null;
    context.enterWith("handler");
    return tx => tx.increment("count");
  };
  await context.run("worker", () => bob.work(handler, {stopWhenIdle: true}));
  assert.deepEqual(seen, ["worker", "worker", "worker"]);
});

test("a claim with a capability takes only the tasks that need it", async ({alice, bob}) => {
  await bob.register({capabilities: ["review", "test"]});
  await alice.tasks.addPlan(["review", "test"].map(payload => ({payload, requiredCapabilities: [payload]})));
  assert.deepEqual((await bob.tasks.claim({count: 2, capability: "test"})).map(task => task.payload), ["test"]);
});

test("a worker with a capability takes only the tasks that need it, without a registration", async ({alice, bob}) => {
  await alice.tasks.addPlan(["test", "review", "test"].map(payload => ({payload, requiredCapabilities: [payload]})));
  await alice.tasks.add("plain");
  const seen = [];
  await bob.work(job => void seen.push(job.payload), {capability: "test", stopWhenIdle: true});
  assert.deepEqual(seen, ["test", "test"]);
});

test("a worker keeps claiming while its swarm is over its quota, also at its start", async context => {
  let refusals = 3;
  const problem = JSON.stringify({code: "over_limit", detail: "the swarm is over its quota"});
  const {url} = await context.proxy((request, response) => {
    return request.url.endsWith("/claim") && refusals-- > 0 && response.writeHead(503).end(problem);
  });
  await context.alice.tasks.add(1);
  const {completed} = await context.connect(url, {patienceMs: 0}).bob.work(() => {}, {stopWhenIdle: true});
  assert.deepEqual([completed, context.warnings.length], [1, 1]);
});
