// Tests the lock of a store's folder on Linux.

import assert from "node:assert/strict";
import {spawn, spawnSync} from "node:child_process";
import {once} from "node:events";
import {realpathSync} from "node:fs";
import {createInterface} from "node:readline";
import {test} from "node:test";

import {lockFolder} from "../dist/copy/store/folder-lock.js";
import {newFolder} from "./support/fixtures.js";

const UNSHARE = ["--map-root-user", "--mount"];
const skip = process.platform !== "linux" && "only Linux locks with sockets";
const skipVolumes = skip || spawnSync("unshare", [...UNSHARE, "true"]).status !== 0 && "there are no mount namespaces";

/** Returns whether a process that has `volume` at `path` gets the lock. It then blocks until the test ends. */
async function lockOnVolume(t, volume, path) {
  const source = `
    import {readSync, writeSync} from "node:fs";
    import {lockFolder} from "${new URL("../dist/copy/store/folder-lock.js", import.meta.url)}";
    import "${new URL("../dist/node-entry.js", import.meta.url)}";
    const unlock = await lockFolder(process.argv[1]);
    writeSync(1, Boolean(unlock) + "\\n");
    readSync(0, Buffer.alloc(1));`;
  const script = `mount --bind "$1" "$2" && exec "$3" --input-type=module --eval "$4" "$2"`;
  const words = [...UNSHARE, "sh", "-c", script, "sh", volume, path, process.execPath, source];
  const child = spawn("unshare", words, {stdio: ["pipe", "pipe", "inherit"]});
  t.after(() => child.kill());
  return JSON.parse((await once(createInterface(child.stdout), "line"))[0]);
}

test("a folder has one lock at a time", {skip}, async () => {
  const folder = realpathSync(newFolder());
  const unlock = await lockFolder(folder);
  assert.equal(await lockFolder(folder), undefined);
  await unlock();
  await (await lockFolder(folder))();
});

test("a lock belongs to a volume, whatever its path", {skip: skipVolumes, timeout: 120_000}, async t => {
  const [first, second, path, otherPath] = [1, 2, 3, 4].map(() => realpathSync(newFolder()));
  assert.equal(await lockOnVolume(t, first, path), true);
  assert.equal(await lockOnVolume(t, second, path), true);
  assert.equal(await lockOnVolume(t, second, path), false);
  assert.equal(await lockOnVolume(t, first, otherPath), false);
});
