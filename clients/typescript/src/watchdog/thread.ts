// The program of the watchdog thread. It acts for a worker whose event loop cannot run.

import "../platform/node-loader.js";

import {parentPort, workerData} from "node:worker_threads";

import {after, sleep} from "../abort.js";
import {Api, pathOfLease} from "../api.js";
import {Tasks} from "../tasks.js";
import {Transport} from "../transport/transport.js";
import {Command, Exit, MAX_BLOCKED_MS, Setup, TICKS_PER_CHECK} from "./protocol.js";

const MAX_LISTED_TASKS = 20;

const setup = workerData as Setup;
const {agentId, leaseMs, intervalMs} = setup;
const limits = {
  timeoutMs: Math.max(intervalMs, 1000),
  patienceMs: intervalMs / 2
};
const api = new Api(new Transport(setup.urls, {}), setup.swarm);
if (setup.folderHub) api.transport.follow(setup.folderHub);
const tasks = new Tasks(api, agentId);
/** The label of each task, by lease token. */
const held = new Map<string, string>();
let renewedAt = -Infinity;

parentPort.on("message", (command: Command) => {
  if (command.kind === "authorize") api.transport.tokens.use(command.token);
  if (command.kind === "hold") held.set(command.token, command.label);
  if (command.kind === "drop") held.delete(command.token);
  if (command.kind === "exit") void endTasks(command);
});
void watch();

async function watch(): Promise<never> {
  let wasBlocked = false;
  let tickedAt = performance.now();
  while (true) {
    await sleep(intervalMs);
    const ticks = Atomics.exchange(setup.ticks, 0, 0);
    if (ticks > 0) tickedAt = performance.now();
    const isBlocked = held.size > 0 && ticks < TICKS_PER_CHECK / 2;
    if (isBlocked && !wasBlocked) warn();
    if (isBlocked && performance.now() - tickedAt < MAX_BLOCKED_MS) await keepAlive();
    wasBlocked = isBlocked;
  }
}

function warn(): void {
  const labels = [...held.values()].slice(0, MAX_LISTED_TASKS).join(", ") + (held.size > MAX_LISTED_TASKS ? ", …" : "");
  parentPort.postMessage(`the event loop was blocked during ${labels}; move blocking calls to a worker thread`);
}

async function keepAlive(): Promise<void> {
  const tokens = [...held.keys()];
  // Until the leases are due, one renewal serves as the agent's heartbeat.
  if (performance.now() - renewedAt < leaseMs / 6) return renew(tokens.slice(-1));
  renewedAt = performance.now();
  await renew(tokens);
  if (Atomics.load(setup.claims, 0) > 0) await renew(await unknownLeases().catch(() => []));
}

/** The hub may have granted leases in a response that the blocked loop cannot read. */
async function unknownLeases(): Promise<string[]> {
  const tokens = [];
  const deadline = new AbortController();
  after(2 * intervalMs, () => deadline.abort());
  for await (const {lease} of tasks.list({state: "leased", signal: deadline.signal})) {
    if (lease?.agentId === agentId && lease.leaseMs === leaseMs && !held.has(lease.token)) tokens.push(lease.token);
  }
  return tokens;
}

/** Ignores errors, because the worker's own next renewal finds out whether a lease is lost. */
async function renew(tokens: string[]): Promise<void> {
  const parts = (token: string) => ({path: pathOfLease(token), body: {token, agentId, leaseMs}});
  await Promise.allSettled(tokens.map(token => api.call("POST ~/tasks/{task}/renew", parts(token), limits)));
}

async function endTasks({failure, isDone}: Exit): Promise<void> {
  if (failure) {
    const {token, reason, ...options} = failure;
    held.delete(token);
    await Promise.allSettled([tasks.fail(token, reason, options)]);
  } else {
    await Promise.allSettled([...held.keys()].map(token => tasks.release(token)));
  }
  Atomics.store(isDone, 0, 1);
  Atomics.notify(isDone, 0);
}
