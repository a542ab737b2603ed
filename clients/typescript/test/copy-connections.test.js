// Tests the traffic of copies, and how they recover from faults of the network and the hub.

import assert from "node:assert/strict";
import {once} from "node:events";
import {rm} from "node:fs/promises";
import net from "node:net";
import {join} from "node:path";
import {test as nodeTest} from "node:test";

import {Hub} from "../dist/index.js";
import {deferred, eventually, range, realHub, test} from "./support/fixtures.js";
import {RealHub} from "./support/real-hub.js";

const append = item => draft => (draft.value.list ??= []).push(item);
const isStream = request => request.url.includes("/copies/events");

/** Forwards bytes to the shared hub. `silence` makes the open connections drop everything, without closing them. */
async function startRelay() {
  const sockets = [];
  const server = net.createServer(client => {
    const upstream = net.connect(new URL(realHub.url).port, "127.0.0.1");
    for (const socket of [client, upstream]) sockets.push(socket.setNoDelay().on("error", () => {}));
    client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const cut = () => sockets.forEach(socket => socket.destroy());
  const close = () => server.close() && cut();
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    connections: () => sockets.length / 2,
    bytes: () => sockets.reduce((sum, socket) => sum + socket.bytesRead, 0),
    silence: () => sockets.forEach(socket => socket.unpipe().resume()),
    cut,
    close,
  };
}

function testWithRelay(name, body) {
  test(name, async context => {
    const relay = await startRelay();
    await body({...context, relay}).finally(relay.close);
  });
}

function testWithOwnHub(name, body) {
  nodeTest(name, {timeout: 180_000}, async t => {
    const server = await RealHub.start();
    const clients = [];
    const connect = (agent, options) => {
      clients.push(new Hub(server.url, {onWarning: () => {}, ...options}));
      return clients.at(-1).swarm().join(agent).state;
    };
    t.after(() => Promise.allSettled(clients.map(client => client.close())).then(() => server.close()));
    await body(server, connect);
  });
}

testWithRelay("1,000 copies of several agents share one stream", async ({swarm, relay, connect}) => {
  const {hub, alice, bob} = connect(relay.url, {patienceMs: 120_000});
  const copies = await Promise.all(range(1000).map(n => (n % 2 ? alice : bob).state.copy(`key-${n % 100}`)));
  for (const [n, copy] of copies.slice(0, 200).entries()) copy.edit(append(n));
  await Promise.all(copies.slice(0, 200).map(copy => copy.flush()));
  const report = await swarm.state.sync("key-7", {all: true, timeoutMs: 30_000});
  assert.deepEqual([report.copies.length, copies[907].value], [10, {list: [7, 107]}]);
  assert.equal(relay.connections(), 2);
  await hub.close();
  assert.deepEqual((await swarm.state.sync("key-7", {all: true})).copies, []);
});

testWithRelay("a small edit of 400 kB reaches ten copies in less than 4 kB", async ({alice, relay, connect}) => {
  await alice.state.merge("chat", {list: range(400).map(id => ({id, text: "x".repeat(1000)}))});
  const {bob} = connect(relay.url);
  const copies = await Promise.all(range(10).map(() => bob.state.copy("chat")));
  const before = relay.bytes();
  copies[0].edit(draft => draft.value.list[200].isRead = true);
  await copies[0].flush();
  await eventually(() => copies.every(copy => copy.value.list[200].isRead));
  assert(relay.bytes() - before < 4000, `${relay.bytes() - before} bytes`);
});

testWithRelay("each append counts once while connections are cut", async ({swarm, relay, connect}) => {
  const copies = await Promise.all(range(2).map(() => connect(relay.url).bob.state.copy("log")));
  for (const n of range(60)) {
    copies[n % 2].edit(append(n));
    if (n % 5 !== 0) continue;
    // The other copy's request is in flight, or has just been applied.
    await Promise.race(copies.map(copy => copy.flush()));
    relay.cut();
  }
  await Promise.all(copies.map(copy => copy.flush()));
  const {result} = await swarm.state.sync("log", {all: true, timeoutMs: 30_000});
  assert.deepEqual(result.value.list.toSorted((first, second) => first - second), range(60));
  assert.deepEqual(copies.map(copy => copy.value), [result.value, result.value]);
});

testWithRelay("a silent connection is replaced, although the hub still has it", async context => {
  const {swarm, alice, relay, connect, warnings} = context;
  const copy = await connect(relay.url, {timeoutMs: 2000}).bob.state.copy("log");
  const changes = copy.changes();
  relay.silence();
  await alice.state.merge("log", {list: [1]});
  const {agentId, patch} = (await changes.next()).value;
  assert.deepEqual([agentId, patch], [undefined, [{path: "", new: {list: [1]}}]]);
  assert.match(warnings[0], /no response within 2000 ms/);
  assert.equal((await swarm.state.sync("log", {all: true})).copies.length, 1);
});

testWithRelay("a sync of all copies fails while one is cut off", async ({swarm, alice, relay, connect}) => {
  await alice.state.copy("log");
  const cutOff = await connect(relay.url).alice.state.copy("log");
  relay.silence();
  await assert.rejects(swarm.state.sync("log", {all: true, timeoutMs: 300}), {code: "quorum_not_reached"});
  relay.cut();
  await cutOff.flush();
  const {copies} = await swarm.state.sync("log", {all: true, timeoutMs: 30_000});
  assert(copies.some(copy => copy.copyId === cutOff.id));
});

test("a patch that does not fit makes the copy read the whole value", async ({alice, proxy, connect}) => {
  await alice.state.merge("key", {text: "right"});
  let streams = 0;
  const corrupting = await proxy(async (request, response, ask) => {
    if (!isStream(request) || ++streams > 1) return false;
    response.writeHead(200, {"content-type": "text/event-stream"});
    return (await ask()).on("data", part => response.write(String(part).replace(/"old": ?"right"/, `"old": "wrong"`)));
  });
  const copy = await connect(corrupting.url).bob.state.copy("key");
  const changes = copy.changes();
  await alice.state.edit("key", [{op: "set", path: "/text", old: "right", value: "new"}]);
  assert.deepEqual((await changes.next()).value.patch, [{path: "/text", old: "right", new: "new"}]);
  assert.equal(corrupting.bodies("/copies/open")[1].copies[0].whole, true);
});

test("the stream closes with the last copy, and opens again for the next one", async ({proxy, connect}) => {
  const closed = deferred();
  const {url} = await proxy((request, response) => void (isStream(request) && response.on("close", closed.resolve)));
  const {bob} = connect(url);
  await (await bob.state.copy("key")).close();
  await closed.promise;
  const copy = await bob.state.copy("key");
  copy.edit(append(1));
  await copy.close();
});

test("a copy that cannot open does not affect the others of its request", async ({alice}) => {
  const opened = await Promise.allSettled(["a", "x".repeat(10_000), "b"].map(key => alice.state.copy(key)));
  assert.deepEqual(opened.map(each => each.status), ["fulfilled", "rejected", "fulfilled"]);
});

test("opening a copy reports a wrong server and an unknown swarm at once", async context => {
  const {hub, proxy, connect} = context;
  const wrong = await proxy((request, response) => response.end("<title>Login</title>"));
  const options = {patienceMs: Infinity};
  await assert.rejects(connect(wrong.url, options).bob.state.copy("key"), {name: "NotTheHubError"});
  await assert.rejects(hub.swarm("missing").join("bob").state.copy("key"), {code: "unknown_swarm"});
});

test("opening a copy names a proxy that buffers the stream, but not a silent server", async ({proxy, connect}) => {
  const holdingAll = await proxy(isStream);
  const holdingBody = await proxy((request, response) => {
    if (isStream(request)) response.writeHead(200, {"content-type": "text/event-stream"}).flushHeaders();
    return isStream(request);
  });
  const silent = await proxy(() => true);
  const open = ({url}, options) => connect(url, options).bob.state.copy("key");
  const buffering = {name: "UnreachableError", message: /turn off response buffering in the proxy/};
  await Promise.all([
    assert.rejects(open(holdingAll, {patienceMs: 5000}), buffering),
    assert.rejects(open(holdingBody, {patienceMs: 0, timeoutMs: 5000}), buffering),
    assert.rejects(open(silent, {patienceMs: 5000}), {message: /check that the hub is running$/}),
  ]);
});

test("a copy moves to another hub if its own refuses writes", async ({proxy, connect}) => {
  const degraded = await proxy((request, response) => request.url.endsWith("/edits") && response.writeHead(503).end());
  const copy = await connect([degraded.url, realHub.url]).bob.state.copy("key");
  copy.edit(append(1));
  await copy.close();
  assert.deepEqual(copy.value, {list: [1]});
});

testWithOwnHub("a copy keeps its identity and its edits while the hub restarts", async (server, connect) => {
  const state = connect("bob");
  const copy = await state.copy("log");
  copy.edit(append(1));
  await copy.flush();
  copy.edit(append(2));
  await server.kill();
  copy.edit(append(3));
  await server.launch();
  const {result, copies} = await state.sync("log", {all: true, timeoutMs: 30_000});
  assert.deepEqual([result.value, copies.map(each => each.copyId)], [{list: [1, 2, 3]}, [copy.id]]);
});

testWithOwnHub("after a restore, a copy shows the restored value with its unsent edits", async (server, connect) => {
  const state = connect("bob");
  const [log, counter] = await Promise.all([state.copy("log"), state.copy("n", "counter")]);
  const edit = name => {
    log.edit(draft => draft.value[name] = true);
    counter.edit(draft => draft.value++);
  };
  const flush = () => Promise.all([log.flush(), counter.flush()]);
  const backup = join(server.folder, "backup.sqlite");
  edit("saved");
  await flush();
  await server.command("backup", backup);
  edit("forgotten");
  await flush();
  await server.kill();
  edit("unsent");
  await rm(server.data, {recursive: true});
  await server.command("restore", backup);
  await server.launch();
  await flush();
  assert.deepEqual([log.value, counter.value], [{saved: true, unsent: true}, 2]);
  assert.deepEqual([await state.get("log"), await state.get("n")], [log.value, 2]);
});

testWithOwnHub("a token opens only its own agent's copies", async (server, connect) => {
  const token = await server.command("token", "create", "--role", "agent", "--as", "bob");
  await (await connect("bob", {token}).copy("key")).flush();
  await assert.rejects(connect("alice", {token}).copy("key"), {status: 403});
  await assert.rejects(connect("bob").copy("key"), {status: 401});
});
