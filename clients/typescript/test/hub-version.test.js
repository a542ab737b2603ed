// Tests the error for a hub that is older than the client, against a stub server.

import assert from "node:assert/strict";
import {once} from "node:events";
import {readFile} from "node:fs/promises";
import http from "node:http";
import {test} from "node:test";

import {Hub} from "../dist/index.js";
import {VERSION} from "../dist/version.js";

const NO_ROUTE = {
  status: 404,
  code: "not_found",
  detail: "there is no such route"
};
const NO_METHOD = {
  ...NO_ROUTE,
  status: 405,
  code: "method_not_allowed"
};
const NO_FIELD = {
  status: 422,
  code: "invalid",
  detail: "there is no such field here",
  field: "/task"
};
const ADVICE = `the hub runs MoaiFlow 0.7.0, but this client is ${VERSION}; upgrade the hub`;

const reporting = version => response => response.end(JSON.stringify({status: "ok", version}));
const write = ({state}, options) => state.set("key", 1, options);

/** Starts a server that responds to /healthz with `stub.health`, and to other requests with `problem`. */
async function startStub(t, problem, health, {servesStream = false} = {}) {
  const stub = {health, lookups: 0, refusals: 0};
  const server = http.createServer(({url}, response) => {
    if (url === "/hub/healthz") {
      stub.lookups++;
      stub.health(response);
    } else if (servesStream && url.includes("/copies/events")) {
      response.writeHead(200, {"content-type": "text/event-stream"}).write("event: ready\ndata: {}\n\n");
    } else {
      stub.refusals++;
      response.writeHead(problem.status).end(JSON.stringify(problem));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  stub.url = `http://127.0.0.1:${server.address().port}/hub`;
  const hub = new Hub(stub.url);
  t.after(() => hub.close().finally(() => server.close().closeAllConnections()));
  return Object.assign(stub, {alice: hub.swarm().join("alice")});
}

function rejectsWith(promise, {status, code, detail}) {
  return assert.rejects(promise, error => {
    assert.deepEqual([error.name, error.status, error.code, error.problem.detail], ["HubError", status, code, detail]);
    return error.message.includes(detail);
  });
}

test("the client has the version of its package", async () => {
  assert.equal(VERSION, JSON.parse(await readFile(new URL("../package.json", import.meta.url))).version);
});

const CALLS = {
  "a write": write,
  "a question with a task": ({questions}) => questions.ask("Refund?", {task: 1}),
  "a transaction": ({state}) => state.transact(tx => tx.readMany(["a", "b"])),
  "a stream of changes": ({state}) => state.follow().next(),
  "the stream of a copy": ({state}) => state.copy("key"),
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`an older hub's refusal of ${name} names both versions, and is not retried`, async t => {
    for (const problem of [NO_ROUTE, NO_METHOD, NO_FIELD]) {
      const stub = await startStub(t, problem, reporting("0.7.0"));
      await rejectsWith(call(stub.alice), {...problem, detail: ADVICE});
      assert.deepEqual([stub.refusals, stub.lookups], [1, 1]);
    }
  });
}

test("an older hub's refusal of a collection on an open stream names both versions", async t => {
  const {alice} = await startStub(t, NO_ROUTE, reporting("0.7.0"), {servesStream: true});
  await rejectsWith(alice.state.collection("tickets/"), {...NO_ROUTE, detail: ADVICE});
});

test("a hub with the same minor version or a later one keeps its error, and is asked once", async t => {
  const [major, minor] = VERSION.split(".").map(Number);
  for (const version of [VERSION, `${major}.${minor}.99`, `${major}.${minor + 100}.0`, `${major + 1}.0.0`]) {
    const stub = await startStub(t, NO_FIELD, reporting(version));
    await Promise.all([1, 2, 3].map(() => rejectsWith(write(stub.alice), NO_FIELD)));
    await rejectsWith(write(stub.alice), NO_FIELD);
    assert.equal(stub.lookups, 1);
  }
});

test("a hub that has been upgraded is no longer called older", async t => {
  const stub = await startStub(t, NO_FIELD, reporting("0.7.0"));
  await rejectsWith(write(stub.alice), {...NO_FIELD, detail: ADVICE});
  stub.health = reporting(VERSION);
  await rejectsWith(write(stub.alice), NO_FIELD);
});

test("a lookup that fails keeps the hub's error, and is repeated at the next refusal", async t => {
  const failures = [
    response => response.destroy(),
    response => response.end("<title>Login</title>"),
    response => response.end("null"),
    response => reporting("0.7.0")(response.writeHead(502)),
    reporting(undefined),
    reporting("unknown"),
    () => {},
  ];
  for (const failure of failures) {
    const stub = await startStub(t, NO_ROUTE, failure);
    await rejectsWith(write(stub.alice), NO_ROUTE);
    stub.health = reporting("0.7.0");
    await rejectsWith(write(stub.alice), {...NO_ROUTE, detail: ADVICE});
  }
});

test("a call can be aborted during the lookup", async t => {
  const controller = new AbortController();
  const {alice} = await startStub(t, NO_ROUTE, () => controller.abort());
  await assert.rejects(write(alice, {signal: controller.signal}), {name: "AbortError"});
});

test("a result and any other error cost no lookup", async t => {
  const found = await startStub(t, {status: 200, swarms: [], next: null}, reporting("0.7.0"));
  const hub = new Hub(found.url);
  await hub.swarms()[Symbol.asyncIterator]().next().finally(() => hub.close());
  const problem = {...NO_ROUTE, code: "unknown_swarm"};
  const missing = await startStub(t, problem, reporting("0.7.0"));
  await rejectsWith(write(missing.alice), problem);
  assert.deepEqual([found.lookups, missing.lookups], [0, 0]);
});
