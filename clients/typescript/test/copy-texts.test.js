// Tests texts, edit handles and read-only copies against a hub.

import assert from "node:assert/strict";
import {inspect} from "node:util";

import {Hub} from "../dist/index.js";
import {deferred, eventually, range, startSwitch, test} from "./support/fixtures.js";
import {Random} from "./support/random.js";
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
  // The proxy closes before the client, which may not have received its last outcome yet.
  await copy.flush();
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

test("appendText finds an item by its ID, creates its text, and says what is missing", async ({alice}) => {
  const copy = await alice.state.copy("doc", "document", {initial: {chat: [{id: 7}, {id: "x"}, {id: "x"}]}});
  copy.appendText("/chat/id=7/text", "😀");
  copy.edit(draft => draft.value.chat.unshift({id: 6}));
  await copy.appendText("/chat/id=7/text", "b").wait();
  assert.deepEqual((await alice.state.get("doc")).chat[1], {id: 7, text: "😀b"});
  const invalid = [
    ["/chat/id=8/text", "a", /"\/chat" has no item "id=8"/],
    ["/other/id=8/text", "a", /has no item/],
    ["/chat/4/text", "a", /has no item "4"/],
    ["/chat/id=x/text", "a", /several items/],
    ["/chat/id=7/id", "a", /not a string/],
    ["/text", undefined, /must be a string/],
  ];
  for (const [path, text, message] of invalid) assert.throws(() => copy.appendText(path, text), message);
});

test("two agents that append to one text each stay in one piece, until one starts a new run", async ({alice, bob}) => {
  for (const [key, initial] of [["empty", {text: ""}], ["absent", {}]]) {
    const copies = await Promise.all([alice, bob].map(({state}) => state.copy(key, "document", {initial})));
    for (const n of range(10)) {
      copies.forEach((copy, index) => copy.appendText("/text", `${"ab"[index]}${n} `));
      if (n % 3 === 0) await Promise.all(copies.map(copy => copy.flush()));
    }
    for (const copy of copies) await copy.flush().then(() => copy.appendText("/text", "!", {newRun: true}).wait());
    assert.match((await alice.state.get(key)).text, /^((a\d ){10}(b\d ){10}|(b\d ){10}(a\d ){10})!!$/);
  }
});

test(
    "each typed character stays between its neighbours while an agent rewrites the whole string",
    async ({swarm, alice, bob}) => {
      await swarm.setPolicy({...TYPED, pattern: "doc*"});
      for (const seed of [1, 2, 3]) {
        const random = new Random(seed);
        // Each character occurs once, and is thus its own identity.
        let next = 0x4e00;
        const fresh = () => String.fromCodePoint(next++);
        const initial = {text: range(6).map(() => range(15).map(fresh).join("")).join("\n")};
        const [person, agent] =
            await Promise.all([alice, bob].map(({state}) => state.copy(`doc${seed}`, "document", {initial})));
        const keys = [];
        const removed = new Set();
        const type = () => {
          const at = random.below(person.value.text.length + 1);
          const key = fresh();
          keys.push({key, handle: person.replaceText("/text", at, at, key), seen: person.value.text});
        };
        const rewrite = () => agent.edit(({value}) => {
          value.text = value.text.replace(/./g, old => {
            if (random.below(30) > 0) return old;
            removed.add(old);
            return random.list(3, fresh).join("");
          });
        });
        const flush = () => Promise.allSettled([person.flush(), agent.flush()]);
        for (const _ of range(80)) await random.pick([type, type, type, type, rewrite, rewrite, flush])();
        await flush();
        const {text} = await alice.state.get(`doc${seed}`);
        const accepted = keys.filter(({handle}) => handle.status !== "rejected");
        assert(accepted.length > keys.length / 2, `seed ${seed}`);
        for (const {key, seen} of accepted.filter(({key}) => !removed.has(key))) {
          const shared = (one, other) => [...one].filter(each => each !== "\n" && other.includes(each)).join("");
          assert(text.includes(key), `seed ${seed}`);
          assert.equal(shared(text, seen), shared(seen, text), `seed ${seed}`);
        }
      }
    });

test("a backspace that two authors share refuses nothing", async context => {
  const {swarm, alice} = context;
  await swarm.setPolicy(TYPED);
  const other = await alice.state.copy("doc", "document", {initial: {text: "Mondayy"}});
  const {url, setOnline} = await startSwitch(context.proxy);
  setOnline(true);
  const copy = await context.connect(url).bob.state.copy("doc");
  setOnline(false);
  copy.replaceText("/text", 6, 7, "");
  copy.replaceText("/text", 6, 6, "!");
  await other.replaceText("/text", 6, 7, "").wait();
  setOnline(true);
  await copy.flush();
  assert.equal(copy.value.text, "Monday!");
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
