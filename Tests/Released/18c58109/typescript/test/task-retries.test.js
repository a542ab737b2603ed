import assert from "node:assert/strict";

import {TaskFailure} from "../dist/index.js";
import {collect, eventually, test} from "./support/fixtures.js";

const rateLimited = () => Promise.reject(new Error("429 Too Many Requests"));
const states = async swarm => (await collect(swarm.tasks.list())).map(task => task.state);

test("a task survives an outage of one second by default", async ({alice, bob}) => {
  await alice.tasks.add(1);
  let firstAt;
  const handler = () => {
    firstAt ??= performance.now();
    return performance.now() - firstAt < 1000 ? rateLimited() : "done";
  };
  assert.equal((await bob.work(handler, {stopWhenIdle: true})).completed, 1);
});

test("the backoff doubles up to its limit, with jitter", async ({alice, connect, proxy}) => {
  await alice.tasks.add(1, {maxAttempts: 12});
  const {url, bodies} = await proxy();
  await connect(url).bob.work(rateLimited, {stopWhenIdle: true, retryDelayMs: 10, maxRetryDelayMs: 40});
  const delays = bodies("/fail").map(body => body.after_ms);
  const limits = [10, 20, ...Array(10).fill(40)];
  assert(limits.every((limit, index) => limit / 2 <= delays[index] && delays[index] <= limit), String(delays));
  assert(new Set(delays.slice(2)).size > 1);
});

test("a TaskFailure accepts any computed delay", async ({swarm, alice, connect, proxy}) => {
  const delays = [Infinity, 20, -1, NaN, undefined];
  await alice.tasks.addPlan(delays.map((_, payload) => ({payload})));
  const {url, bodies} = await proxy();
  const handler = job => job.attempt > 1 || Promise.reject(new TaskFailure("no", {afterMs: delays[job.payload]}));
  await connect(url).bob.work(handler, {stopWhenIdle: true, retryDelayMs: 1});
  assert.deepEqual(bodies("/fail").map(body => body.after_ms), [366 * 86_400_000, 20, 0, 1, 1]);
  assert.deepEqual(await states(swarm), ["waiting", ...Array(4).fill("completed")]);
});

test("a backoff blocks neither other tasks nor the shutdown", async ({swarm, alice, bob}) => {
  await alice.tasks.addPlan([{payload: 1}, {payload: 2}]);
  const controller = new AbortController();
  const options = {stopWhenIdle: true, retryDelayMs: 3_600_000, maxRetryDelayMs: Infinity, signal: controller.signal};
  const working = bob.work(rateLimited, options);
  await eventually(async () => String(await states(swarm)) === "waiting,waiting");
  controller.abort();
  assert.equal((await working).failed, 2);
});

test("invalid delays are rejected", async ({bob}) => {
  await assert.rejects(bob.work(String, {stopWhenIdle: true, retryDelayMs: -1}), /retryDelayMs must be/);
  await assert.rejects(bob.work(String, {stopWhenIdle: true, maxRetryDelayMs: NaN}), /maxRetryDelayMs must be/);
});
