// Edits a stored copy until it is killed. It prints each edit's number once the store has that edit.
// usage: stored-editor.js URL SWARM KIND STORE FIRST COUNT

import {writeSync} from "node:fs";

import {Hub} from "../../dist/index.js";

const [url, swarm, kind, store, first, count] = process.argv.slice(2);
const {state} = new Hub(url, {onWarning: () => {}}).swarm(swarm).join("bob");
const copy = await state.copy(kind, kind, {store});
for (let n = Number(first); n < Number(first) + Number(count); n++) {
  // Each edit of a counter has its own digit in base 3, which shows how often it has counted.
  const handle = kind === "counter" ? copy.edit(draft => draft.value = BigInt(draft.value) + 3n ** BigInt(n)) :
                                      copy.appendText("/text", `${n},`);
  await copy.save();
  writeSync(1, `${n}\n`);
  if (n % 3 === 0 && copy.status.connected) await handle.wait();
}
process.stdin.resume();
