// Includes the examples of ConflictResolution.md, PlainKeys.md and Sync.md.

import assert from "node:assert/strict";
import {readdir, readFile} from "node:fs/promises";

import {Float} from "../dist/index.js";
import {collect, realHub, test} from "./support/fixtures.js";
import {REASONS} from "./support/unused-routes.js";

const timestamp = new Date("2026-01-15T10:00:00Z");
const versionOf = (crdtType, agent, value, rest) =>
    ({key: "key", value, agent, version: 1, timestamp, crdtType, ...rest});

test("each of the hub's routes has a method or a reason", async () => {
  const folder = new URL("../src/", import.meta.url);
  const files = (await readdir(folder, {recursive: true})).filter(name => /^(?!generated).*\.ts$/.test(name));
  const source = String(await Promise.all(files.map(name => readFile(new URL(name, folder), "utf8"))));
  const called = [...source.matchAll(/\.(?:call|acquire|request|untypedRequest)\(\s*"(.*?)"/g)].map(match => match[1]);
  const {paths} = await (await fetch(`${realHub.url}/openapi.json`)).json();
  const routes = Object.entries(paths).flatMap(([path, methods]) => {
    return Object.keys(methods).map(method => `${method.toUpperCase()} ${path.replace("/v1/swarms/{swarm}", "~")}`);
  });
  assert.deepEqual(routes.filter(route => !called.includes(route)).sort(), Object.values(REASONS).flat().sort());
});

test("task sets merge into their union", async ({hub}) => {
  const versions = [versionOf("set", "alice", ["task-1", "task-2"]), versionOf("set", "bob", ["task-2", "task-3"])];
  assert.deepEqual(await hub.detectConflicts(versions, {strategy: "crdt"}), ["key"]);
  assert.deepEqual((await hub.resolve(versions, "crdt")).value, ["task-1", "task-2", "task-3"]);
});

test("a resolved counter can be merged again", async ({hub}) => {
  const first = versionOf("counter", "my_agentA", 100);
  const total = await hub.resolve([first, versionOf("counter", "bob", 150)], "crdt");
  assert.equal(total.value, 250);
  assert.equal((await hub.resolve([total.version, first], "crdt")).value, 250);
  assert.equal((await hub.resolve([total.version, {...first, value: 120, version: 2}], "crdt")).value, 270);
});

test("each strategy resolves a configuration in its own way", async ({hub}) => {
  const edits = [
    versionOf("map", "my_agentA", {timeout: 30, retries: 3}, {vectorClock: {my_agentA: 1}}),
    versionOf("map", "bob", {timeout: 60, pool: 100}, {vectorClock: {bob: 1}, timestamp: new Date(+timestamp + 1000)}),
  ];
  const {value, discarded} = await hub.resolve(edits, "lww");
  assert.deepEqual([value, discarded], [edits[1].value, [{agent: "my_agentA", version: 1, rule: "timestamp"}]]);
  const {version, siblings} = await hub.resolve(edits, "vector");
  const {crdtType, ...sibling} = edits[0];
  assert.deepEqual([siblings, version.vectorClock], [[sibling], {my_agentA: 1, bob: 1}]);
  assert.deepEqual((await hub.resolve([version], "vector")).siblings, siblings);
  assert.deepEqual((await hub.resolve(edits, "crdt")).value, {pool: 100, retries: 3, timeout: 60});
});

test("a result has plain numbers, and keeps its floats when it is merged again", async ({hub, connect}) => {
  const floats = [new Float(1)];
  const exact = connect(realHub.url, {exactFloats: true}).hub;
  for (const strategy of ["lww", "vector", "crdt"]) {
    const {version} = await hub.resolve([versionOf("set", "alice", []), versionOf("set", "bob", floats)], strategy);
    assert.deepEqual([version.value, (await exact.resolve([version], strategy)).value], [[1], floats]);
  }
});

test("edits from one base merge, and a delta sync returns each key once", async ({swarm, alice, bob}) => {
  const {cursor: base} = await alice.state.set("config", {timeout: 30, retries: 3}, {crdtType: "map"});
  await alice.state.set("config", {timeout: 60, retries: 3}, {base});
  await bob.state.set("config", {timeout: 30, retries: 5}, {base});
  const {changes} = await swarm.state.changes({since: base, as: "value"});
  assert.deepEqual(changes.map(change => change.value), [{retries: 5, timeout: 60}]);
});

test("votes time out, their fallback merges, and a sync spreads the result", async ({swarm, alice, bob}) => {
  await Promise.all([alice.register(), bob.register()]);
  const {revision} = await alice.state.set("config", {timeout: 60, retries: 5}, {crdtType: "map"});
  const copy = await bob.state.copy("config", "map");
  const terms = {timeoutMs: 1500, about: {stateKey: "config", revision}, fallback: "crdt"};
  const propose = ({votes}, value) => votes.propose(value, {...terms, onApproval: [{stateKey: "config", value}]});
  for (const {id} of [await propose(alice, {timeout: 90, retries: 5}), await propose(bob, {timeout: 120, pool: 8})]) {
    assert.equal((await swarm.votes.get(id, {waitMs: 60_000})).decision, "timeout");
  }
  assert.deepEqual((await swarm.state.sync("config")).responders, ["bob"]);
  assert.deepEqual(copy.value, {pool: 8, retries: 5, timeout: 120});
});

test("memory stores, lists and deletes entries", async ({swarm, alice: {memory}}) => {
  await memory.store("findings", "database", {full_name: "PostgreSQL 16"});
  assert.equal((await memory.store("findings", "a/b", 1, {persistent: false})).persistent, false);
  assert.deepEqual((await swarm.memory.retrieve("findings", "database")).value, {full_name: "PostgreSQL 16"});
  assert.deepEqual((await collect(memory.list("findings", {pattern: "data*"}))).map(each => each.key), ["database"]);
  assert.equal((await memory.namespaces())[0].volatileEntries, 1);
  assert.deepEqual([await memory.delete("findings", "a/b"), await memory.delete("findings", "a/b")], [true, false]);
  assert.deepEqual([await memory.clear("findings"), await memory.retrieve("findings", "database")], [1, undefined]);
});

test("history shows writes, and rewind undoes them", async ({swarm, alice, bob}) => {
  await bob.register();
  const {revision} = await alice.state.add("key", "good");
  await bob.state.add("key", "bad");
  assert.equal((await swarm.state.explain("key", {element: "bad"})).parts[0].shown.agentId, "bob");
  assert.deepEqual((await alice.state.rewind({agentId: "bob", since: revision})).changes[0].after, ["good"]);
  assert.deepEqual((await collect(swarm.state.history("key"))).map(each => each.agentId), ["alice", "bob", "alice"]);
  assert.equal((await swarm.log({key: "key"})).entries[0].revision, revision);
  assert.equal((await collect(swarm.agentHistory("bob"))).at(-1).agentId, "bob");
  assert.equal((await swarm.topology()).agents[0].agentId, "bob");
});

test("result says why a task has none, and prune removes dead tasks", async ({alice: {tasks}}) => {
  const [dead, blocked] = await tasks.addPlan([{payload: 1, name: "a"}, {payload: 2, dependsOn: ["a"]}]);
  await assert.rejects(tasks.result(dead), {name: "TaskNotCompletedError", message: /still ready/});
  await tasks.fail((await tasks.take(dead)).lease.token, "no disk", {retry: false});
  await assert.rejects(tasks.result(dead), /dead: no disk/);
  assert.equal((await tasks.blockers(blocked)).tasks[0].id, dead);
  assert.equal((await collect(tasks.history(dead)))[0].state, "dead");
  await tasks.cancel(blocked);
  await assert.rejects(tasks.result(blocked), /cancelled/);
  await assert.rejects(tasks.result(99), {name: "HubError", code: "unknown_task"});
  assert.equal(await tasks.prune(new Date(Date.now() + 1000), {dead: true}), 2);
});

test("an expired task says so", async ({hub, swarm, alice, warnings}) => {
  await hub.createSwarm(swarm.name, {settings: {limits: {finishedTasks: 1, finishedTaskMs: 1}}});
  const ids = await alice.tasks.addPlan([1, 2, 3, 4].map(payload => ({payload})));
  const last = swarm.tasks.result(ids[3], {waitMs: 60_000});
  await alice.work(job => job.payload, {stopWhenIdle: true});
  assert.equal(await last, 4);
  for (const task of [ids[0], 1]) await assert.rejects(swarm.tasks.result(task), {name: "TaskExpiredError"});
  assert.equal(await swarm.tasks.get(ids[0]), undefined);
  assert.match(String(warnings), /expired/);
});
