// One burst of Tools/bench/copy-bursts with the TypeScript client. Prints the CPU seconds of both writers together.

import {setImmediate} from "node:timers/promises";

import {Hub} from "../dist/index.js";

const [url, key, work, count, yields] = process.argv.slice(2);
const EDITS = {
  sum: value => value.tokens += 1,
  strings: (value, name) => value.items.push(name),
  objects: (value, name) => value.items.push({id: name}),
};

const writers = await Promise.all(["alice", "bob"].map(async name => {
  const hub = new Hub(url, {patienceMs: 300_000});
  return {name, hub, copy: await hub.swarm().join(name).state.copy(key)};
}));
const started = process.cpuUsage();
for (let number = 0; number < Number(count); number++) {
  for (const {name, copy} of writers) copy.edit(draft => EDITS[work](draft.value, `${name}${number}`));
  if (yields === "1") await setImmediate();
}
for (const {copy} of [...writers, writers[0]]) await copy.flush();
const {user, system} = process.cpuUsage(started);
console.log((user + system) / 1e6);
for (const {hub} of writers) await hub.close();
