// Installs the npm tarball in an empty folder, and uses it there as a user would.

import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {copyFile, mkdtemp, readdir, readFile, rm, writeFile} from "node:fs/promises";
import {tmpdir} from "node:os";
import {join} from "node:path";
import {after, before, describe, test} from "node:test";
import {fileURLToPath} from "node:url";
import {promisify} from "node:util";

import {RealHub} from "./support/real-hub.js";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const DOCUMENTED_ADDRESS = "http://127.0.0.1:8420";
const MANUAL = {
  guide: "docs/start/TypeScriptQuickstart.md",
  resolution: "docs/state/ConflictResolution.md",
  plain: "docs/state/PlainKeys.md",
  synchronization: "docs/state/Sync.md",
  copies: "docs/state/Copies.md",
  offline: "docs/state/Offline.md",
  documents: "docs/state/Merge.md",
  typed: "docs/state/TypedDocuments.md",
  workers: "docs/work/Workers.md",
  readme: "clients/typescript/README.md"
};
// Tests/Released/test_released_docs.py passes the pages of the release.
const PAGES = process.env.DOCS_PAGES ? JSON.parse(process.env.DOCS_PAGES) : MANUAL;

describe("the installed package", {timeout: 600_000}, () => {
  let folder;
  const examples = {};

  async function run(program, ...words) {
    try {
      return (await promisify(execFile)(program, words, {cwd: folder, timeout: 300_000})).stdout;
    } catch (error) {
      assert.fail(`${error.message}${error.stdout}`);
    }
  }

  /** Runs a program against a new hub, and returns its lines. It must exit by itself. */
  async function runAgainstHub(source) {
    // A program that relied on the default address would reach the developer's own hub.
    for (const [, address] of source.matchAll(/new Hub\(([^,)]*)/g)) assert.equal(address, `"${DOCUMENTED_ADDRESS}"`);
    const hub = await RealHub.start();
    try {
      await writeFile(join(folder, "program.js"), source.replaceAll(DOCUMENTED_ADDRESS, hub.url));
      return (await run("env", "-u", "FORCE_COLOR", process.execPath, "program.js")).trimEnd().split("\n");
    } finally {
      await hub.close();
      if (source.includes("Hub.open(")) await run(process.env.MOAI_FLOW, "stop", "--data", "swarm-data");
      // Each page starts in an empty folder.
      await rm(join(folder, "swarm-data"), {recursive: true, force: true});
    }
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "moaiflow-package-"));
    const tarball = (await run(join(ROOT, "Tools/typescript"), "pack", folder)).trim();
    await writeFile(join(folder, "package.json"), `{"type": "module"}`);
    const isolated = ["--userconfig", ".npmrc", "--cache", ".cache", "--no-audit", "--no-update-notifier"];
    await run("npm", "install", "--offline", ...isolated, tarball);

    for (const [name, page] of Object.entries(PAGES)) {
      const blocks = (await readFile(join(ROOT, page), "utf8")).matchAll(/^```ts\n(.*?)^```$/gms);
      examples[name] = [...blocks].map(block => block[1]).join("\n");
      await writeFile(join(folder, `${name}.ts`), examples[name]);
    }
    await copyFile(new URL("support/types.ts", import.meta.url), join(folder, "types.ts"));
    const options = "--strict --target es2022 --module node16 --moduleResolution node16 --skipDefaultLibCheck";
    await run("tsc", ...options.split(" "), "types.ts", ...Object.keys(PAGES).map(name => `${name}.ts`));
  });

  after(() => rm(folder, {recursive: true}));

  test("has no dependencies, and includes its license", async () => {
    assert.deepEqual(await readdir(join(folder, "node_modules")), [".package-lock.json", "moaiflow"]);
    const files = await readdir(join(folder, "node_modules/moaiflow"));
    assert.deepEqual(files, ["LICENSE", "README.md", "dist", "package.json"]);
  });

  test("works from JavaScript, and leaves no timer or connection that keeps a process alive", async () => {
    const source = `
      import {Hub} from "moaiflow";
      const alice = new Hub("${DOCUMENTED_ADDRESS}").swarm().join("alice");
      await alice.tasks.add(1);
      await alice.withHeartbeats({}, () => alice.locks.hold({names: ["x"]}, () => {
        return alice.work(job => console.log(job.payload), {stopWhenIdle: true});
      }));
      for await (const batch of alice.state.follow({since: (await alice.state.set("key", 1)).revision - 1})) break;
      console.log(process.getActiveResourcesInfo().includes("Timeout"));`;
    assert.deepEqual(await runAgainstHub(source), ["1", "false"]);
  });

  test("keeps Node's features on versions without process.getBuiltinModule", async () => {
    const source = `
      delete process.getBuiltinModule;
      const {Hub} = await import("moaiflow");
      const alice = new Hub("${DOCUMENTED_ADDRESS}").swarm().join("alice");
      await alice.tasks.add(1);
      await alice.work(job => console.log(job.payload), {stopWhenIdle: true});`;
    assert.deepEqual(await runAgainstHub(source), ["1"]);
  });

  for (const [name, page] of Object.entries(PAGES)) {
    test(`runs the examples of ${page}`, async () => {
      const expected = [...examples[name].matchAll(/^ *console\.log\(.*\); +\/\/ (.*)$/gm)].map(match => match[1]);
      assert.deepEqual(await runAgainstHub(await readFile(join(folder, `${name}.js`), "utf8")), expected);
    });
  }
});
