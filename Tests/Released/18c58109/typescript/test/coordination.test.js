import assert from "node:assert/strict";
import {generateKeyPairSync, sign} from "node:crypto";
import {once} from "node:events";

import {Float, LeaseLostError} from "../dist/index.js";
import {collect, eventually, range, realHub, test} from "./support/fixtures.js";
import {Random} from "./support/random.js";
import {randomValue} from "./support/values.js";

test("a task goes through its states", async ({swarm, alice, bob}) => {
  const {id, number} = await alice.tasks.add({a_b: 1}, {maxAttempts: 1, deadline: new Date(Date.now() + 1e9)});
  assert.equal((await alice.tasks.update(number, {title: "New"})).title, "New");
  await alice.tasks.addNote(id, "careful");
  const [first] = await bob.tasks.claim();
  assert.deepEqual([first.payload, first.notes[0].text], [{a_b: 1}, "careful"]);
  assert.equal((await bob.tasks.release(first.lease.token)).state, "ready");
  await assert.rejects(bob.tasks.renew(first.lease.token), LeaseLostError);
  await assert.rejects(alice.state.delete("key", {lease: first.lease.token}), LeaseLostError);
  assert.equal((await bob.tasks.fail((await bob.tasks.take(id)).lease.token, "broken")).state, "dead");
  await alice.tasks.requeue(id);
  await bob.tasks.take(id);
  assert.equal((await alice.tasks.unassign(id)).state, "ready");

  const {lease} = await bob.tasks.take(number);
  const finished = swarm.tasks.get(id, {waitMs: Infinity});
  await bob.tasks.complete(lease.token, {result: "done", writes: [{stateKey: "key", value: 1}]});
  assert.deepEqual([(await finished).result, await swarm.state.get("key")], ["done", 1]);
  assert.equal(await swarm.tasks.get(999), undefined);
});

test("each task of a batch completion succeeds or fails by itself", async ({swarm, alice}) => {
  const ids = await alice.tasks.addPlan([{payload: 1}, {payload: 2}]);
  const tasks = await alice.tasks.claim({count: 2});
  await alice.tasks.cancel(ids[0]);
  const [lost, completed] = await alice.tasks.completeMany(tasks.map(task => ({token: task.lease.token})));
  assert(lost instanceof LeaseLostError);
  assert.equal(completed.state, "completed");
  assert.deepEqual((await collect(swarm.tasks.list({state: "completed"}))).map(task => task.id), [ids[1]]);
});

test("many waiting claims share one signal, do not block a write, and take nothing", async ({swarm, alice, bob}) => {
  const warnings = [];
  process.on("warning", warning => warnings.push(warning));
  const controller = new AbortController();
  const claims = range(200).map(() => bob.tasks.claim({waitMs: Infinity, signal: controller.signal}));
  await eventually(async () => await realHub.waits() === 200);
  await alice.state.set("key", 1);
  controller.abort();
  for (const claim of await Promise.allSettled(claims)) assert.equal(claim.reason, controller.signal.reason);
  await eventually(async () => await realHub.waits() === 0);
  const {id} = await alice.tasks.add(1);
  await eventually(async () => (await swarm.tasks.get(id)).state === "ready");
  assert.deepEqual(warnings, []);
});

test("a claim that is aborted at any moment returns its task or leaves it ready", async ({swarm, alice, bob}) => {
  const {id} = await alice.tasks.add(1);
  for (const round of range(60)) {
    const controller = new AbortController();
    const claim = bob.tasks.claim({waitMs: round % 2 * 1000, leaseMs: 3_600_000, signal: controller.signal});
    for (const _ of range(round * round)) await new Promise(setImmediate);
    controller.abort();
    const tasks = await claim.catch(error => (assert.equal(error.name, "AbortError"), []));
    for (const task of tasks) await bob.tasks.release(task.lease.token);
    await eventually(async () => (await swarm.tasks.get(id)).state === "ready");
  }
  assert.equal((await swarm.tasks.get(id)).attempt, 0);
});

test("close gives back a task whose response is outstanding", async ({swarm, alice, connect, proxy}) => {
  const {id} = await alice.tasks.add(1);
  const {url, requests} = await proxy((request, response, ask) => requests.length === 1 && ask());
  const {hub, bob} = connect(url);
  const rejected = assert.rejects(bob.tasks.take(id), /the client is closed/);
  await eventually(async () => (await swarm.tasks.get(id)).state === "leased");
  await hub.close();
  assert.equal((await swarm.tasks.get(id)).state, "ready");
  await rejected;
  await assert.rejects(bob.state.get("key"), /the client is closed/);
});

test("a lock excludes other holders", async ({swarm, alice, bob}) => {
  const increment = member => member.locks.hold({names: ["count"], waitMs: Infinity}, async ({token}) => {
    await member.state.set("count", (await member.state.get("count") ?? 0) + 1, {lease: token});
  });
  await Promise.all([alice, bob].map(async member => {
    for (const _ of range(10)) await increment(member);
  }));
  assert.equal(await swarm.state.get("count"), 20);

  const {token} = await alice.locks.acquire({files: ["src/*.ts"], leaseMs: 60_000});
  await assert.rejects(bob.locks.acquire({files: ["src/a.ts"], leaseMs: 60_000, waitMs: 20}), {code: "reserved"});
  await alice.locks.release(token);
  await assert.rejects(alice.locks.hold({names: ["x"]}, () => assert.fail("in the body")), /in the body/);
  assert.deepEqual(await collect(swarm.locks.list()), []);
});

test("a held lock is renewed, and its loss is reported", async ({swarm, alice}) => {
  const held = alice.locks.hold({names: ["x"], leaseMs: 4500}, async lock => {
    await eventually(async () => (await collect(swarm.locks.list()))[0].expiresAt > lock.expiresAt);
    const lost = once(lock.signal, "abort");
    await alice.locks.release(lock.token);
    await lost;
    assert.equal(lock.signal.reason.code, "reservation_lost");
  });
  await assert.rejects(held, {code: "reservation_lost"});
});

test("messages are received, acknowledged and answered", async ({alice, bob}) => {
  await Promise.all([alice.register(), bob.register()]);
  const reply = alice.messages.request("bob", {ping_count: 1}, {waitMs: 60_000});
  const [message] = await bob.messages.receive({waitMs: Infinity});
  assert.deepEqual([message.from, message.body], ["alice", {ping_count: 1}]);
  await bob.messages.reply(message, "pong");
  assert.equal((await reply).body, "pong");
  assert.equal((await collect(bob.messages.list())).length, 1);
  assert.equal(await bob.messages.acknowledge([message.id]), 1);
  assert.deepEqual(await collect(alice.messages.list()), []);
  assert.equal(await alice.messages.request("bob", "anyone?", {waitMs: 20}), undefined);

  const controller = new AbortController();
  const receiving = alice.messages.receive({waitMs: Infinity, signal: controller.signal});
  await eventually(() => realHub.waits());
  controller.abort();
  await assert.rejects(receiving, {name: "AbortError"});
});

test("the hub accepts a signed vote on any value", async ({swarm, alice, bob}) => {
  const {publicKey, privateKey} = generateKeyPairSync("ed25519");
  const raw = Buffer.from(publicKey.export({format: "jwk"}).x, "base64url");
  await alice.register({publicKey: raw.toString("base64")});
  const body = range(500).map(seed => randomValue(new Random(seed + 1)));
  const onApproval = [{stateKey: "x", value: new Float(2)}];
  const {id} = await bob.votes.propose(body, {algorithm: "byzantine", f: 0, onApproval});
  assert.deepEqual((await collect(swarm.votes.list({open: true}))).map(proposal => proposal.id), [id]);
  const decided = swarm.votes.get(id, {waitMs: Infinity});
  await alice.votes.vote(id, "for", {sign: ballot => sign(null, ballot, privateKey)});
  assert.equal((await decided).decision, "approved");
  assert.deepEqual(await swarm.state.get("x"), 2);
});

test("a question is answered or withdrawn", async ({swarm, alice, bob}) => {
  const onAnswer = {goAhead: [{stateKey: "ship", value: true}], not_yet: [{stateKey: "ship", value: false}]};
  const asking = alice.questions.ask("Ship?", {choices: ["goAhead", "not_yet"], onAnswer, waitMs: Infinity});
  await eventually(async () => (await collect(swarm.questions.list({open: true}))).length);
  const [open] = await collect(swarm.questions.list());
  assert.deepEqual(Object.keys(open.onAnswer), ["goAhead", "not_yet"]);
  await bob.questions.answer(open.id, "goAhead");
  assert.deepEqual([(await asking).answer, await swarm.state.get("ship")], ["goAhead", true]);

  const {id} = await alice.questions.ask("Sure?");
  await alice.questions.withdraw(id);
  assert.equal((await swarm.questions.get(id)).state, "withdrawn");
});

test("heartbeats continue until the agent is unregistered", async ({swarm, alice, connect, proxy}) => {
  const {url, bodies} = await proxy();
  await connect(url).alice.withHeartbeats({heartbeatIntervalMs: 300, metadata: {a_b: 1}}, async signal => {
    await eventually(() => bodies("/heartbeat").length >= 3);
    const {status, metadata, suspicion} = await alice.heartbeat({status: {busyWith: 1}});
    assert.deepEqual([status, metadata, typeof suspicion], [{busyWith: 1}, {a_b: 1}, "number"]);
    assert.equal((await collect(swarm.agents())).length, 1);
    await alice.unregister();
    await eventually(() => signal.aborted);
    assert.equal(signal.reason.code, "unknown_agent");
  });
  assert.equal(await swarm.agent("alice"), undefined);
});
