// The faults that all clients must survive are in Tests/Scenarios. These tests cover what is particular to this client.

import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {buffer} from "node:stream/consumers";
import {promisify} from "node:util";
import {gzipSync} from "node:zlib";

import {Hub, UnreachableError} from "../dist/index.js";
import {eventually, range, realHub, test} from "./support/fixtures.js";
import {RealHub} from "./support/real-hub.js";

test("invalid addresses and options are rejected without showing secrets", () => {
  for (const url of ["localhost:8420", "ftp://host", "http://user:secret@host", "http://host?token=secret", []]) {
    assert.throws(() => new Hub(url), error => error instanceof TypeError && !error.message.includes("secret"));
  }
  assert.throws(() => new Hub(realHub.url, {token: "a\nb"}), /token is invalid/);
  assert.throws(() => new Hub(realHub.url, {timeoutMs: "5"}), /timeoutMs/);
  assert.throws(() => new Hub(realHub.url, {consistency: "strong"}), /consistency/);
});

test("a token is sent, also if it was read from a file", async () => {
  const secured = await RealHub.start();
  try {
    const create = ["token", "create", "--role", "admin", "--data", secured.data];
    const {stdout} = await promisify(execFile)(process.env.MOAI_FLOW, create);
    const status = token => new Hub(secured.url, {token}).swarm().status();
    await eventually(() => status(undefined).then(() => false, error => error.status === 401));
    assert.equal((await status(`\ufeff${stdout}`)).swarm, "default");
  } finally {
    await secured.close();
  }
});

test("the address can have a path, and reads carry the consistency", async ({connect, proxy, swarm}) => {
  const {url, requests} = await proxy((_, response) => response.end(`{"epoch": "e"}`));
  await connect(`${url}/a,b/`, {consistency: "linearizable"}).swarm.status();
  assert.equal(requests[0].url, `/a,b/v1/swarms/${swarm.name}`);
  assert.equal(requests[0].headers["moai-consistency"], "linearizable");
});

test("a burst of requests uses a bounded number of connections", async ({connect, proxy, swarm}) => {
  const {url, server} = await proxy();
  let connections = 0;
  server.on("connection", () => connections++);
  const {alice} = connect(url, {timeoutMs: 120_000});
  await Promise.all(range(300).map(() => alice.state.increment("count")));
  assert.deepEqual([await swarm.state.get("count"), connections], [300, 64]);
});

test("a compressed response is read", async ({connect, proxy}) => {
  const {url} = await proxy(async (_, response, ask) => {
    return response.writeHead(200, {"content-encoding": "gzip"}).end(gzipSync(await buffer(await ask())));
  });
  assert.equal((await connect(url).alice.state.set("key", "é")).value, "é");
});

test("a silent server times out, and only a write may have been applied", async ({connect, proxy}) => {
  const {url, requests} = await proxy(() => true);
  const {alice} = connect(url, {timeoutMs: 1000, patienceMs: 0});
  const [read, write] = await Promise.allSettled([alice.state.get("key"), alice.state.set("key", 1)]);
  assert(write.reason instanceof UnreachableError);
  assert.match(read.reason.message, /no response within 1000 ms/);
  assert.equal(read.reason.mayHaveApplied, false);
  if (requests.some(request => request.method === "PUT")) assert.equal(write.reason.mayHaveApplied, true);
});

test("a server without TLS at an https address fails at once", async ({connect, proxy}) => {
  const {url} = await proxy();
  const {alice} = connect(url.replace("http:", "https:"), {patienceMs: Infinity});
  await assert.rejects(alice.state.set("key", 1), {message: /TLS certificate/, mayHaveApplied: false});
});

test("an abort ends the pause before a retry", async ({connect, proxy}) => {
  const controller = new AbortController();
  const {url, requests} = await proxy((_, response) => response.writeHead(503, {"retry-after": "3600"}).end());
  const reading = connect(url).swarm.status({signal: controller.signal});
  await eventually(() => requests.length);
  controller.abort();
  await assert.rejects(reading, {name: "AbortError"});
  assert.equal(requests.length, 1);
});

test("a server that does not wait causes no busy loop", async ({connect, proxy}) => {
  const {url, requests} = await proxy((_, response) => response.end(`{"tasks": []}`));
  assert.deepEqual(await connect(url).bob.tasks.claim({waitMs: 600}), []);
  assert(requests.length <= 5, `${requests.length} requests`);
});

test("a cursor is kept per swarm, never goes back, and yields to a new epoch", async ({connect, proxy}) => {
  const [a, b] = ["a".repeat(16), "b".repeat(16)];
  const cursors = [`${a}-10`, `${a}-9`, "nonsense", `${b}-1`, `${b}-1`, `${b}-1`];
  const {url, requests} = await proxy((_, response) => {
    return response.writeHead(200, {"moai-cursor": cursors.shift()}).end(`{"epoch": "e"}`);
  });
  const {hub, swarm} = connect(url);
  for (const _ of range(5)) await swarm.status();
  await hub.swarm("other").status();
  const sent = requests.map(request => request.headers["moai-cursor"]);
  assert.deepEqual(sent, [undefined, `${a}-10`, `${a}-10`, `${a}-10`, `${b}-1`, undefined]);
});
