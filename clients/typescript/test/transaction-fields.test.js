// A transaction sends only the changed parts of an object, with the same result as for the whole value.

import assert from "node:assert/strict";

import {Float} from "../dist/index.js";
import {range, realHub, test} from "./support/fixtures.js";

/** Makes the object or list around it large enough to be sent in parts. */
const PADDING = "x".repeat(17_000);

const changing = (key, change) => async tx => void change((await tx.edit(key)).value);
const numbered = (count, value) => Object.fromEntries(range(count).map(index => [`field${index}`, value]));

/** Returns a function that commits a change of "doc", and returns the one write that it has sent. */
async function startRecording({connect, proxy}) {
  const {url, bodies} = await proxy();
  const {state} = connect(url).bob;
  return async change => {
    const before = bodies("/batch").length;
    await state.transact(changing("doc", change));
    assert.equal(bodies("/batch").length, before + 1);
    return bodies("/batch").at(-1).writes[0];
  };
}

test("every commit can change a document that is larger than a request", async ({alice}) => {
  await alice.state.merge("doc", {report: {n: 0}});
  for (const path of ["/report/first", "/report/second"]) {
    await alice.state.edit("doc", [{op: "set", path, value: "x".repeat(2_100_000)}]);
  }
  const count = changing("doc", doc => doc.report.n++);
  await alice.state.transact(count);
  await alice.tasks.add("count", {maxAttempts: 1});
  await alice.work(async job => {
    await job.step("count", () => count);
    return count;
  }, {stopWhenIdle: true});
  assert.equal(await alice.state.transact(tx => tx.read("doc", {path: "/report/n"})), 3);
});

test("only the changed parts of a large field are sent, and a small field is sent whole", async fixture => {
  await fixture.alice.state.merge("doc", {same: 1, small: {a: 1, b: 1}, report: {items: [PADDING, {n: 0}], old: 1}});
  const sentWrite = await startRecording(fixture);
  const write = await sentWrite(({small, report}) => {
    small.a = null;
    report.items[1].n = 1;
    report.items.push({n: 2});
    delete report.old;
  });
  assert.deepEqual(write.edits, [
    {op: "set", path: "/report/items/1", value: {n: 1}},
    {op: "append", path: "/report/items", value: {n: 2}},
    {op: "remove", path: "/report/old"},
    {op: "set", path: "/small", value: {a: null, b: 1}},
  ]);
});

test("a part with many changes, or a list that has become shorter, is sent whole", async fixture => {
  await fixture.alice.state.merge("doc", {report: {text: PADDING}, list: [PADDING, 1]});
  const sentWrite = await startRecording(fixture);
  const pathsAfter = async change => (await sentWrite(change)).edits?.map(({path}) => path);
  assert.equal((await pathsAfter(doc => Object.assign(doc.report, numbered(16, 1)))).length, 16);
  assert.deepEqual(await pathsAfter(doc => Object.assign(doc.report, numbered(17, 2))), ["/report"]);
  assert.deepEqual(await pathsAfter(doc => doc.list.pop()), ["/list"]);
  assert.deepEqual(await pathsAfter(doc => doc.list.push(...range(17))), ["/list"]);
  assert.equal((await pathsAfter(doc => Object.assign(doc, numbered(16, 1)))).length, 16);
  assert.equal(await pathsAfter(doc => Object.assign(doc, numbered(17, 2))), undefined);
});

test("edits store what the whole value would, for any field name and for floats", async ({swarm, connect, proxy}) => {
  const names = ["a.b", "a/b", "~1", "a[0]", "", "0", "01", "-", "id=1", "__proto__", "constructor", "aB", "é"];
  const fields = value => Object.fromEntries(names.map(name => [name, value]));
  const nested = (value, list) => ({...fields(value), large: {...fields(value), list: [PADDING, ...list]}});
  const one = new Float(1);
  const values = [
    nested(1, [1]),
    nested(one, [one, one]),
    nested(1, [1, {n: one}]),
    {large: {list: [PADDING]}},
    {large: Object.fromEntries([["list", [PADDING]], ["__proto__", {"": {text: PADDING, n: 1}}]])},
    {large: Object.fromEntries([["list", {0: PADDING}], ["__proto__", {"": {text: PADDING, n: one}}]])},
  ];
  const {url, bodies} = await proxy();
  const {state} = connect(url, {exactFloats: true}).alice;
  const direct = connect(realHub.url, {exactFloats: true}).alice.state;
  await swarm.setPolicy({pattern: "ruled/**", merge: {"/0": "sum", "/large/list": "whole"}});
  for (const [prefix, create] of [["map", "merge"], ["register", "set"], ["ruled", "merge"]]) {
    const keys = [`${prefix}/edited`, `${prefix}/replaced`];
    for (const key of keys) await direct[create](key, {large: {list: [PADDING]}});
    for (const value of values) {
      await state.transact(tx => tx.set(keys[0], value));
      const {writes, checks} = await direct.prepare(tx => tx.set(keys[1], value));
      assert.deepEqual(writes, [{stateKey: keys[1], merge: value}]);
      await direct.batch(writes, {checks});
      const [edited, replaced] = await Promise.all(keys.map(key => direct.read(key)));
      assert.deepEqual([edited.value, edited.version, edited.type], [value, replaced.version, replaced.type]);
      assert.deepEqual(replaced.value, value);
    }
  }
  assert(bodies("/batch").every(({writes}) => writes[0].edits));
});

test("a client with plain numbers keeps the floats that it has not changed", async fixture => {
  const {state} = fixture.connect(realHub.url, {exactFloats: true}).alice;
  const one = new Float(1);
  await state.merge("doc", {large: {text: PADDING, same: one, small: {same: one, n: 1}}});
  const sentWrite = await startRecording(fixture);
  const {edits} = await sentWrite(({large}) => {
    large.same = 1;
    large.small.n++;
  });
  assert.deepEqual(edits.map(({path}) => path), ["/large/small"]);
  assert.deepEqual(await state.get("doc"), {large: {text: PADDING, same: one, small: {same: one, n: 2}}});
});

test("a change of a list item runs again if another agent has inserted an item", async ({alice, bob}) => {
  await alice.state.merge("doc", {items: [{name: "a"}, {name: "b"}, PADDING]});
  let runs = 0;
  await alice.state.transact(async tx => {
    (await tx.edit("doc")).value.items.find(item => item.name === "b").isDone = true;
    if (++runs === 1) await bob.state.edit("doc", [{op: "insert", path: "/items/0", value: {name: "new"}}]);
  });
  assert.equal(runs, 2);
  assert.deepEqual(
      (await alice.state.get("doc")).items, [{name: "new"}, {name: "a"}, {name: "b", isDone: true}, PADDING]);
});

test("a schema sees the value after all edits, and a rejection is that of the whole value", async ({hub}) => {
  const swarm = await hub.createSwarm("small", {settings: {limits: {valueBytes: 2000}}});
  const {state} = swarm.join("alice");
  const schema = {properties: {a: {type: "integer"}}, oneOf: [{required: ["a"]}, {required: ["b"]}]};
  await swarm.setPolicy({pattern: "doc", schema});
  await state.merge("doc", {same: "x".repeat(1500), b: 1});
  await state.transact(changing("doc", doc => Object.assign(doc, {a: 1, b: undefined})));
  const deep = JSON.parse("[".repeat(130) + "]".repeat(130));
  for (const fields of [{a: "text"}, {a: undefined}, {n: "x".repeat(1000)}, {n: "x".repeat(3000)}, {n: deep}]) {
    const change = changing("doc", doc => Object.assign(doc, fields));
    const {writes, checks} = await state.prepare(change);
    const {name, problem} = await state.batch(writes, {checks}).then(assert.fail, error => error);
    await assert.rejects(state.transact(change), {name, problem});
  }
  assert.deepEqual(await state.get("doc"), {same: "x".repeat(1500), a: 1});
});

function rejectAsTooLarge(response) {
  const problem =
      {type: "about:blank", title: "Content Too Large", status: 413, code: "too_large", detail: "too large"};
  return response.writeHead(413, {"content-type": "application/problem+json"}).end(JSON.stringify(problem));
}

test("a completion that is sent again as whole values keeps the job's writes and messages", async fixture => {
  const {alice, bob, connect, proxy} = fixture;
  await bob.register();
  await alice.state.merge("doc", {n: 0});
  await alice.tasks.add("count", {maxAttempts: 1});
  const {url, requests} = await proxy(({text}, response) => text.includes(`"edits"`) && rejectAsTooLarge(response));
  await connect(url).alice.work(job => async tx => {
    job.writes.push({stateKey: "pushed", ops: [{op: "increment", by: 1}]});
    job.messages.push({to: "bob", body: "done"});
    (await tx.edit("doc")).value.n++;
  }, {stopWhenIdle: true});
  assert(requests.some(({text}) => text.includes(`"edits"`)));
  assert.deepEqual([await alice.state.get("doc"), await alice.state.get("pushed")], [{n: 1}, 1]);
  assert.equal((await bob.messages.receive()).length, 1);
});

test("edits that may have been applied are not sent again as a whole value", async ({alice, connect, proxy}) => {
  await alice.state.merge("doc", {n: 0});
  const {url, bodies} = await proxy((request, response) => {
    if (!request.url.endsWith("/batch")) return false;
    return bodies("/batch").length === 1 ? response.destroy() : rejectAsTooLarge(response);
  });
  await assert.rejects(connect(url).bob.state.transact(changing("doc", doc => doc.n++)), /may have been applied/);
  assert.deepEqual(bodies("/batch").map(({writes}) => "edits" in writes[0]), [true, true]);
});
