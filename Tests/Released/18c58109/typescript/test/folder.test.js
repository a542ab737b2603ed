import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import {once} from "node:events";
import {mkdtemp, readFile, rm} from "node:fs/promises";
import {tmpdir} from "node:os";
import {join} from "node:path";

import {Hub} from "../dist/index.js";
import {eventually, range, realHub, runProgram, test} from "./support/fixtures.js";

/** Kills the hubs of a test's own folder. They are detached, so only their command line identifies them. */
function killHubs(folder) {
  return eventually(() => {
    const lines = String(execFileSync("ps", ["-Aww", "-o", "pid=,args="])).split("\n");
    const hubs = lines.filter(line => line.includes(` serve --data ${folder} `));
    for (const line of hubs) {
      try {
        process.kill(parseInt(line), "SIGKILL");
      } catch (error) {
        assert.equal(error.code, "ESRCH");
      }
    }
    return hubs.length === 0;
  });
}

async function inNewFolder(body) {
  const parent = await mkdtemp(join(tmpdir(), "moaiflow-folder-"));
  const folder = join(parent, "new data");
  const clients = [];
  const open = async options => {
    clients.push(await Hub.open(folder, {onWarning: () => {}, ...options}));
    return clients.at(-1).swarm().join("alice");
  };
  try {
    await body(folder, open);
  } finally {
    await Promise.allSettled(clients.map(hub => hub.close()));
    await killHubs(folder);
    await rm(parent, {recursive: true});
  }
}

test("processes share a new folder, and follow its hub when another hub takes the port", async ({hub, proxy}) => {
  await inNewFolder(async (folder, open) => {
    const program = `await (await Hub.open("${folder}")).swarm().join("bob").state.increment("n");`;
    await Promise.all(range(2).map(() => runProgram(program, {MOAI_FLOW_HUB: realHub.url})));
    const {state} = await open({patienceMs: 0});
    const {port} = new URL(JSON.parse(await readFile(join(folder, "hub.json"), "utf8")).url);
    await killHubs(folder);
    const stranger = await proxy();
    await once(stranger.server.close(), "close");
    await once(stranger.server.listen(port, "127.0.0.1"), "listening");
    assert.equal((await state.increment("n")).value, 3);
    assert.equal(stranger.bodies("/ops").length, 1);
    assert.equal(await hub.swarm().state.get("n"), undefined);
  });
});

test("a copy restarts its killed hub, and loses no edit", async () => {
  await inNewFolder(async (folder, open) => {
    const {state} = await open();
    await state.increment("n", 100);
    const copy = await state.copy("n", "counter");
    copy.edit(draft => draft.value += 10);
    await copy.flush();
    await killHubs(folder);
    copy.edit(draft => draft.value += 1);
    await copy.close();
    assert.equal(copy.value, 111);
  });
});

test("a missing binary or an unusable folder is a clear error", async () => {
  const env = {MOAI_FLOW: "", PATH: realHub.folder};
  await assert.rejects(runProgram(`await Hub.open("${realHub.data}")`, env), /install moai-flow on your PATH/);
  await assert.rejects(Hub.open(join(realHub.data, "hub.json", "x")), /cannot start a hub for .*folder/);
});
