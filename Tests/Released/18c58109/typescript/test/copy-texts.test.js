// Tests texts, edit handles and read-only copies against a hub.

import assert from "node:assert/strict";
import {inspect} from "node:util";

import {Hub} from "../dist/index.js";
import {deferred, eventually, range, test} from "./support/fixtures.js";
import {RealHub} from "./support/real-hub.js";

const TYPED = {
  pattern: "doc",
  merge: {"/text": "text"}
};

/** Opens a copy whose edits wait in a proxy until `release` is called. */
async function heldCopy({proxy, connect}) {
  const {promise, resolve: release} = deferred();
  const {url, bodies} = await proxy(request => request.url.endsWith("/edits") && promise);
  return {copy: await connect(url).bob.state.copy("doc"), release, bodies};
}

test("a stream of tokens costs its own length, and shares its requests", async ({alice, proxy, connect}) => {
  await alice.state.merge("doc", {text: "😀".repeat(50_000)});
  const {url, requests} = await proxy();
  const copy = await connect(url).bob.state.copy("doc");
  const started = performance.now();
  for (const n of range(500)) {
    copy.edit(draft => draft.value.text += ` é${n}`);
    await new Promise(setImmediate);
  }
  await eventually(async () => (await alice.state.get("doc")).text === copy.value.text);
  const uploads = requests.filter(request => request.url.endsWith("/edits"));
  assert(uploads.length <= 2 + (performance.now() - started) / 15, `${uploads.length} requests`);
  assert(uploads.reduce((sum, request) => sum + request.text.length, 0) < 500 * 200);
});

test("a copy shows another agent's typing beside its own pending keys", async context => {
  const {swarm, alice} = context;
  await swarm.setPolicy(TYPED);
  await alice.state.merge("doc", {text: "😀aa"});
  const {copy, release} = await heldCopy(context);
  const other = await alice.state.copy("doc");
  const changes = copy.changes();
  copy.replaceText("/text", 2, 2, "a");
  await other.replaceText("/text", 3, 3, "-").wait();
  const change = (await changes.next()).value;
  assert.deepEqual(change.patch, [{path: "/text", old: "😀aa", new: "😀a-a"}]);
  assert.match(inspect(change), /😀a-a/);
  assert.equal(copy.value.text, "😀aa-a");
  release();
  await copy.flush();
  assert.equal((await alice.state.get("doc")).text, "😀aa-a");
});

test("replaceText creates a text, and rejects a range that is not in it", async ({alice}) => {
  const copy = await alice.state.copy("doc");
  copy.replaceText("/a/b", 0, 0, "😀");
  const invalid = [
    [["a", 0, 0, ""], /JSON Pointer/],
    [["/a", 0, 0, ""], /not a string/],
    [["/a/b/c", 0, 0, ""], /not a string/],
    [["/a/b", 2, 3, ""], /whose length is 2/],
    [["/a/b", 1, 2, ""], /splits a surrogate pair/],
    [["/a/b", 0, 0, "\ud83d"], /half of a surrogate pair/],
  ];
  for (const [values, message] of invalid) assert.throws(() => copy.replaceText(...values), message);
  assert.throws(() => copy.edit(({value}) => value.a.b = value.a.b.slice(1)), /half of a surrogate pair/);
  await copy.close();
  assert.deepEqual(await alice.state.get("doc"), {a: {b: "😀"}});
});

test("each handle has its own edit's outcome, and an ignored one causes no error", async ({swarm, alice}) => {
  await swarm.setPolicy({pattern: "doc", schema: {properties: {list: {items: {type: "integer"}}}}});
  await alice.state.merge("doc", {list: []});
  const copy = await alice.state.copy("doc");
  const handles = [1, "a", 2, "b"].map(item => copy.edit(draft => draft.value.list.push(item)));
  assert.deepEqual([handles[0].status, copy.edit(() => {}).status], ["pending", "accepted"]);
  await assert.rejects(handles[1].wait(), error => error === handles[1].rejection && error.code === "schema_violation");
  await handles[2].wait();
  await assert.rejects(copy.close(), {otherCount: 1});
  assert.deepEqual(handles.map(handle => handle.status), ["accepted", "rejected", "accepted", "rejected"]);
  await handles[0].wait();
});

test("a handle's wait ends with its signal, or when the copy fails", async context => {
  const {copy} = await heldCopy(context);
  const handle = copy.edit(draft => draft.value.a = 1);
  await assert.rejects(handle.wait({signal: AbortSignal.abort()}), {name: "AbortError"});
  const failed = assert.rejects(handle.wait(), {code: "unknown_swarm"});
  await context.hub.deleteSwarm(context.swarm.name);
  await failed;
  assert.equal(handle.status, "unknown");
  await assert.rejects(handle.wait(), {code: "unknown_swarm"});
  await assert.rejects(copy.close(), {code: "unknown_swarm"});
});

test("an observer's copies follow changes across a restart, and take no part in syncs", async () => {
  const server = await RealHub.start();
  const connect = async (...role) => {
    const token = await server.command("token", "create", "--role", ...role);
    return new Hub(server.url, {token, onWarning: () => {}});
  };
  const hubs = [await connect("observer"), await connect("agent", "--as", "bob")];
  try {
    const {state} = hubs[1].swarm().join("bob");
    await state.merge("doc", {text: "one\n"});
    const [copy, counter] =
        await Promise.all([["doc"], ["n", "counter"]].map(each => hubs[0].swarm().state.watch(...each)));
    assert.deepEqual([copy.value, counter.value, copy.edit], [{text: "one\n"}, 0, undefined]);
    assert.deepEqual((await state.sync("doc", {all: true})).copies, []);
    await server.kill();
    await server.launch();
    await state.increment("n", 2);
    await eventually(() => counter.value === 2);
    await counter.close();
    const changes = copy.changes();
    await state.edit("doc", [{op: "append", path: "/text", value: "two\n"}]);
    assert.deepEqual((await changes.next()).value.patch, [{path: "/text", line: 2, old: "", new: "two\n"}]);
    await assert.rejects(hubs[0].swarm().state.watch("n"), {code: "type_mismatch"});
  } finally {
    await Promise.allSettled(hubs.map(hub => hub.close()));
    await server.close();
  }
});
