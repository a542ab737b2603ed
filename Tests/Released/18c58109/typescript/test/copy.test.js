import assert from "node:assert/strict";
import {buffer} from "node:stream/consumers";
import {setTimeout as sleep} from "node:timers/promises";

import {Float} from "../dist/index.js";
import {deferred, eventually, range, realHub, runProgram, test} from "./support/fixtures.js";

const isUpload = request => request.url.endsWith("/edits") && JSON.parse(request.text).edits.length > 0;
const add = amount => draft => draft.value += amount;
const BOUNDED = {
  settings: {policies: [{pattern: "n", crdtType: "counter", max: 10}]}
};

const CONCURRENT_EDITS = [
  ["counter", 0, add(5), add(-2), 3],
  ["set", [], draft => draft.value.push("b", true), draft => draft.value.push(1, "b"), ["b", 1, true]],
  ["map", {}, draft => draft.value.snake_case = 1, draft => draft.value.aB = null, {snake_case: 1, aB: null}],
  [
    "register", null, draft => draft.value = {
      a_b: [1]
    },
    () => {}, {a_b: [1]}
  ],
];
for (const [type, empty, first, second, merged] of CONCURRENT_EDITS) {
  test(`copies of a ${type} agree after each sync, and follow a deletion`, async ({swarm, alice, bob, warnings}) => {
    await alice.state.set("key2", "has the same prefix");
    const copies = await Promise.all([alice, bob, bob].map(member => member.state.copy("key", type)));
    assert.deepEqual(copies[0].value, empty);
    copies[0].edit(first);
    copies[1].edit(second);
    for (const _ of range(3)) {
      const {result, responders} = await swarm.state.sync("key");
      assert.deepEqual(copies.map(copy => copy.value), [merged, merged, merged]);
      assert.deepEqual([result.value, result.crdtType, responders.sort()], [merged, type, ["alice", "bob"]]);
    }
    await alice.state.delete("key");
    await eventually(() => JSON.stringify(copies[2].value) === JSON.stringify(empty));
    assert.deepEqual(warnings, []);
  });
}

test("a copy follows shares, rewinds and a recreated key", async ({alice, bob}) => {
  const copy = await alice.state.copy("n", "counter");
  const steps = [
    () => bob.state.increment("n", 4),
    () => bob.state.batch([{stateKey: "n", share: 9}]),
    async () => bob.state.rewind({revision: (await bob.state.increment("n")).revision}),
    () => bob.state.delete("n").then(() => bob.state.increment("n", 2)),
  ];
  for (const step of steps) {
    await step();
    await copy.flush();
    assert.equal(copy.value, await bob.state.get("n"));
  }
});

test("mutations and invalid edits throw and change nothing", async ({swarm, alice}) => {
  await alice.state.add("key", {a: [1]});
  const copy = await alice.state.copy("key", "set");
  for (const mutate of [() => copy.value = [], () => copy.value[0].a.push(2), () => delete copy.value[0].a]) {
    assert.throws(mutate, /copy\.edit/);
  }
  const deep = range(64).reduce(inner => [inner], []);
  const invalid =
      [[{}, /array/], [[NaN], /NaN/], [["x".repeat(2 ** 23)], /would exceed/], [range(9999), /9999/], [deep, /64/]];
  for (const [value, message] of invalid) assert.throws(() => copy.edit(draft => draft.value = value), message);
  assert.throws(() => copy.edit(async draft => draft.value.pop()), /async/);
  assert.throws(() => copy.edit(draft => draft.value.pop() && assert.fail("mine")), /mine/);
  copy.edit(draft => draft.value.push({a: [1]}));
  await copy.close();
  assert.deepEqual([copy.value, (await swarm.state.sync("key")).copies], [[{a: [1]}], []]);
  assert.throws(() => copy.edit(() => {}), /closed/);
  await assert.rejects(alice.state.copy("key", "map"), {code: "type_mismatch"});
  await assert.rejects(alice.state.copy("key"), {code: "type_mismatch"});
  await assert.rejects(alice.state.copy("key", "list"), TypeError);
});

test("whole floats and big integers survive unrelated edits, and can be removed", async ({alice, connect}) => {
  const exact = connect(realHub.url, {exactFloats: true}).bob;
  const one = new Float(1);
  const big = 2n ** 60n + 1n;
  const cases = [
    ["set", [one, big], draft => draft.value.push("x", 1), [one, big, "x"]],
    ["set", [one, big, 1e20, {a: one}], draft => draft.value = [], []],
    ["set", [1, one, "x"], draft => draft.value.shift(), [1, one]],
    ["set", [1, one, "x"], draft => draft.value = draft.value.filter(each => each !== 1), ["x"]],
    ["set", [{a: one, b: 1}], draft => draft.value[0].b++, [{a: one, b: 2}]],
    ["map", {one, big, c: {one, b: 1}}, draft => draft.value.c.b++, {one, big, c: {one, b: 2}}],
    ["map", {one, big}, draft => delete draft.value.one, {big}],
    ["map", {a: 1, b: one}, draft => draft.value = {a: one, b: true}, {a: one, b: true}],
    ["register", [1, one, big], draft => draft.value.unshift(0), [0, 1, one, big]],
    ["register", [1, one], draft => draft.value[0] = 5, [5, one]],
    ["counter", big, add(1n), big + 1n],
  ];
  for (const [index, [crdtType, before, change, after]] of cases.entries()) {
    const key = `key-${index}`;
    await exact.state.set(key, before, {crdtType, base: 0});
    const copy = await alice.state.copy(key, crdtType);
    assert.deepEqual(copy.value, await alice.state.get(key));
    copy.edit(change);
    await copy.close();
    const normalize = value => crdtType === "set" ? new Set(value) : value;
    assert.deepEqual(normalize(await exact.state.get(key)), normalize(after));
  }
  assert.deepEqual((await exact.state.copy("key-9", "register")).value, [5, one]);
});

test("each edit shows and counts once while responses are lost", async ({alice, proxy, connect}) => {
  let copy;
  let edits = 0;
  let uploads = 0;
  const errors = new Set();
  const edit = () => copy.edit(draft => errors.add(draft.value++ - edits++));
  const lossy = await proxy(async (request, response, ask) => {
    if (copy && edits < 1010) edit();
    if (!isUpload(request) || ++uploads % 2 === 0) return false;
    await buffer(await ask());
    return response.destroy();
  });
  copy = await connect(lossy.url, {patienceMs: 0}).bob.state.copy("n", "counter");
  range(1005).forEach(edit);
  await eventually(() => edits === 1010);
  await copy.close();
  assert.deepEqual([copy.value, await alice.state.get("n"), [...errors]], [1010, 1010, [0]]);
  assert.equal(lossy.bodies("/edits")[0].edits.length, 1000);
});

test("a rejected edit is dropped and thrown once", async ({hub, swarm, alice, warnings}) => {
  await hub.createSwarm(swarm.name, BOUNDED);
  const copy = await alice.state.copy("n", "counter");
  for (const amount of [1, 50, 2]) copy.edit(add(amount));
  const operations = [{op: "increment", by: 50}];
  await assert.rejects(copy.flush(), {name: "EditRejectedError", code: "bound_exceeded", operations});
  await copy.flush();
  assert.deepEqual([copy.value, warnings.length], [3, 1]);
  copy.edit(add(50));
  await swarm.state.sync("n");
  await assert.rejects(hub.close(), {code: "bound_exceeded"});
});

test("closing the client delivers the edits of its copies", async ({alice, connect}) => {
  const {hub, bob} = connect(realHub.url);
  (await bob.state.copy("n", "counter")).edit(add(1));
  await hub.close();
  assert.equal(await alice.state.get("n"), 1);
  await assert.rejects(bob.state.copy("n", "counter"), /client is closed/);
});

test("an edit that makes a request invalid does not block the others", async ({proxy, connect}) => {
  const corrupting = await proxy(request => void (request.text = request.text.replace(`"by":500`, `"by":"x"`)));
  const copy = await connect(corrupting.url).bob.state.copy("n", "counter");
  for (const amount of [1, 500, 2]) copy.edit(add(amount));
  await assert.rejects(copy.close(), {name: "EditRejectedError", code: "invalid"});
  assert.equal(copy.value, 3);
});

test("an edit removes what the previous edit added, which the copy had not seen confirmed", async ({alice}) => {
  const copy = await alice.state.copy("key", "set");
  copy.edit(draft => draft.value.push("first"));
  copy.edit(draft => draft.value = ["second"]);
  await copy.close();
  assert.deepEqual([copy.value, await alice.state.get("key")], [["second"], ["second"]]);
});

test("an edit inside another edit of the same field loses nothing", async ({alice, warnings}) => {
  await alice.state.put("key", "list", []);
  const copy = await alice.state.copy("key", "map");
  copy.edit(outer => {
    copy.edit(inner => inner.value.list.push("inner"));
    outer.value.list.push("outer");
  });
  await copy.close();
  assert.deepEqual([copy.value, warnings], [{list: ["inner", "outer"]}, []]);
});

test("an overwritten edit is reported, but not thrown", async ({swarm, alice, bob, warnings}) => {
  const copies = await Promise.all([alice, bob].map(member => member.state.copy("key", "map")));
  const changes = [];
  for (const [index, copy] of copies.entries()) {
    copy.onChange(change => changes.push(...change.lost));
    copy.edit(draft => draft.value.owner = index);
  }
  await swarm.state.sync("key", {all: true});
  await Promise.all(copies.map(copy => copy.flush()));
  const winner = copies[0].value.owner;
  const {lostEdits} = copies[1 - winner];
  const [{reason, path, by, detail}] = lostEdits;
  assert.deepEqual([reason, path, by], ["overwritten", "/owner", ["alice", "bob"][winner]]);
  assert.deepEqual([changes, copies[winner].lostEdits, warnings.length], [lostEdits, [], 1]);
  assert(warnings[0].includes(detail));
});

test("a fast wall clock neither wins nor gets an edit rejected", async ({swarm, alice, proxy}) => {
  const later = await alice.state.copy("key", "map");
  // The program's edit is earlier, but it arrives second.
  const holding = await proxy(async request => {
    if (!isUpload(request)) return;
    later.edit(draft => draft.value.owner = "later");
    await later.flush();
  });
  const {stderr} = await runProgram(`
    const {mock} = await import("node:test");
    mock.timers.enable({apis: ["Date"], now: Date.now() + 3_600_000});
    const copy = await new Hub("${holding.url}").swarm("${swarm.name}").join("bob").state.copy("key", "map");
    copy.edit(draft => Object.assign(draft.value, {owner: "earlier", own: 1}));
    const blockedUntil = performance.now() + 1000;
    while (performance.now() < blockedUntil);
    await copy.close();`);
  assert.deepEqual(await alice.state.get("key"), {own: 1, owner: "later"});
  assert.match(stderr, /was lost/);
});

test("a removal spares an add that the draft had not seen", async ({alice, proxy, connect}) => {
  await alice.state.add("key", "x");
  const racing = await proxy(async request => void (isUpload(request) && await alice.state.add("key", "x")));
  const copy = await connect(racing.url).bob.state.copy("key", "set");
  copy.edit(draft => draft.value.pop());
  await copy.close();
  assert.deepEqual(copy.value, ["x"]);
});

test("flush gives up and keeps the edits, and the stream reconnects", async ({alice, proxy, connect}) => {
  const recovered = deferred();
  const stalled = await proxy(request => isUpload(request) && recovered.promise);
  const copy = await connect(stalled.url, {patienceMs: 2000}).bob.state.copy("n", "counter");
  copy.edit(add(1));
  await assert.rejects(copy.flush(), {name: "UnreachableError"});
  stalled.server.closeAllConnections();
  recovered.resolve();
  await eventually(() => alice.state.get("n"));
  await alice.state.increment("n", 10);
  await eventually(() => copy.value === 11);
});

test("flush keeps waiting while the hub works through a backlog", async ({proxy, connect}) => {
  // Each request takes a third of the client's patience.
  const slow = await proxy(request => isUpload(request) && sleep(1000));
  const copy = await connect(slow.url, {patienceMs: 3000}).bob.state.copy("n", "counter");
  for (const _ of range(3001)) copy.edit(add(1));
  await copy.close();
  assert.equal(copy.value, 3001);
});

test("a new type or a deleted swarm stops a copy", async ({hub, swarm, alice}) => {
  const retyped = await alice.state.copy("a", "counter");
  const orphan = await alice.state.copy("b", "counter");
  await alice.state.add("a", 1);
  await assert.rejects(retyped.flush(), {code: "type_mismatch"});
  assert.throws(() => retyped.edit(add(1)), {code: "type_mismatch"});
  await hub.deleteSwarm(swarm.name);
  await assert.rejects(orphan.flush(), {code: "unknown_swarm"});
  assert.throws(() => orphan.value, {code: "unknown_swarm"});
});

test("a program that ends without close delivers its edits, or warns", async ({swarm, proxy}) => {
  const broken = await proxy((request, response) => isUpload(request) && response.destroy());
  const run = (url, patienceMs, rest = "") => runProgram(`
    const hub = new Hub("${url}", {patienceMs: ${patienceMs}});
    const copy = await hub.swarm("${swarm.name}").join("bob").state.copy("n", "counter");
    copy.edit(draft => draft.value++);
    ${rest}`);
  const [ended, cutOff, exited] = await Promise.all([
    run(realHub.url, 30_000),
    run(broken.url, 2000),
    run(realHub.url, 30_000, "try { while (true) copy.edit(draft => draft.value++); } catch { process.exit(); }"),
  ]);
  assert.deepEqual([await swarm.state.get("n"), ended.stderr], [1, ""]);
  assert.match(cutOff.stderr, /1 edit of "n" may be lost/);
  assert.match(exited.stderr, /10000 edits of "n" may be lost/);
});
