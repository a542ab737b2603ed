// Kills programs with stored copies at random points, and restores their stores from backups. KILL_SEEDS runs more.

import assert from "node:assert/strict";
import {spawn} from "node:child_process";
import {once} from "node:events";
import {readFileSync, writeFileSync} from "node:fs";
import {join} from "node:path";
import {createInterface} from "node:readline";
import {fileURLToPath} from "node:url";

import {newFolder, range, test} from "./support/fixtures.js";
import {Random} from "./support/random.js";

const EDITOR = fileURLToPath(new URL("support/stored-editor.js", import.meta.url));
const LIVES = 7;
const EDITS_PER_LIFE = 5;

/** The numbers of the edits in a value, each as often as it has counted. */
const EDITS_IN = {
  document: ({text = ""}) => text.split(",").slice(0, -1).map(Number),
  counter: sum => [...BigInt(sum).toString(3)].reverse().flatMap((digit, n) => Array(Number(digit)).fill(n)),
};

async function killAndRestore({proxy, swarm, bob}, kind, random) {
  let child;
  let isOnline;
  let eventsLeft;
  const countEvent = () => --eventsLeft === 0 && child.kill("SIGKILL");
  const {url} = await proxy((_, response) => {
    if (!isOnline) return response.destroy();
    countEvent();
    response.on("finish", countEvent);
  });
  const stores = [newFolder()];
  const saved = [];
  let store = stores[0];
  for (const life of range(LIVES)) {
    isOnline = random.below(3) > 0;
    eventsLeft = 1 + random.below(isOnline ? 20 : EDITS_PER_LIFE);
    if (random.below(3) === 0) store = random.pick(stores);
    const words = [EDITOR, url, swarm.name, kind, store, life * EDITS_PER_LIFE, EDITS_PER_LIFE];
    child = spawn(process.execPath, words, {stdio: ["pipe", "pipe", "inherit"]});
    const exited = once(child, "exit");
    for await (const line of createInterface(child.stdout)) {
      saved.push(Number(line));
      countEvent();
      if (line % EDITS_PER_LIFE === EDITS_PER_LIFE - 1) child.kill("SIGKILL");
      if (random.below(5) > 0) continue;
      stores.push(newFolder());
      writeFileSync(join(stores.at(-1), "typescript.store"), readFileSync(join(store, "typescript.store")));
    }
    assert.deepEqual(await exited, [null, "SIGKILL"]);
  }
  // The stores overlap, and together hold each saved edit.
  let edits;
  for (const each of stores) {
    const copy = await bob.state.copy(kind, kind, {store: each});
    await copy.flush();
    assert.deepEqual(copy.refusedEdits, []);
    edits = EDITS_IN[kind](copy.value);
    await copy.close();
  }
  assert(saved.length > 0);
  assert.deepEqual(saved.filter(n => !edits.includes(n)), []);
  assert.deepEqual(edits, [...new Set(edits)]);
}

for (const seed of range(Number(process.env.KILL_SEEDS ?? 1))) {
  for (const kind of Object.keys(EDITS_IN)) {
    test(
        `each stored edit of a ${kind} counts once across kills and backups, with seed ${seed + 1}`,
        context => killAndRestore(context, kind, new Random(seed + 1)));
  }
}
