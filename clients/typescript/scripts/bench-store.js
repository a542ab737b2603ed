// Measures how fast a copy delivers a burst of tokens, with and without a store. Exits with 1 below half the speed.
// usage: MOAI_FLOW=BINARY node clients/typescript/scripts/bench-store.js

import {join} from "node:path";
import {setImmediate} from "node:timers/promises";

import {Hub} from "../dist/node-entry.js";
import {RealHub} from "../test/support/real-hub.js";

const TOKENS = 5000;
const PASSES = 5;

const server = await RealHub.start();
const hub = new Hub(server.url);
let keys = 0;

async function tokensPerSecond(bytes, yields, isStored) {
  const key = `doc-${++keys}`;
  const {state} = hub.swarm().join("writer");
  await state.merge(key, {history: "x".repeat(bytes), text: ""});
  const copy = await state.copy(key, "document", {store: isStored ? join(server.folder, key) : undefined});
  await copy.flush();
  const started = performance.now();
  for (let n = 0; n < TOKENS; n++) {
    copy.appendText("/text", ` token${n}`);
    if (yields) await setImmediate();
  }
  await copy.flush();
  const seconds = (performance.now() - started) / 1000;
  await copy.close();
  await state.delete(key);
  return TOKENS / seconds;
}

const median = values => Math.round(values.sort((first, second) => first - second)[values.length >> 1]);

console.log("| Document | Tokens | Tokens/s | With a store | Ratio |\n| --- | --- | --- | --- | --- |");
for (const [bytes, yields] of [[50_000, false], [50_000, true], [5_000_000, true]]) {
  const plain = [];
  const stored = [];
  for (let pass = 0; pass < PASSES; pass++) {
    plain.push(await tokensPerSecond(bytes, yields, false));
    stored.push(await tokensPerSecond(bytes, yields, true));
  }
  const ratio = median(stored) / median(plain);
  const pace = yields ? "one in each turn of the event loop" : "all at once";
  console.log(`| ${bytes / 1000} kB | ${pace} | ${median(plain)} | ${median(stored)} | ${ratio.toFixed(2)} |`);
  if (ratio < 0.5) process.exitCode = 1;
}
await hub.close();
await server.close();
