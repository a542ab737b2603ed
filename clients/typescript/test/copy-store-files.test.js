// Tests the file of a store, without a hub.

import assert from "node:assert/strict";
import {createHash} from "node:crypto";
import {readdir, readFile, rename, writeFile} from "node:fs/promises";
import {join} from "node:path";

import {newFolder, range, startSwitch, test} from "./support/fixtures.js";
import {Random} from "./support/random.js";

const SAMPLE =
    await readFile(new URL("../../../Tests/Released/copy-stores/node/version-1/typescript.store", import.meta.url));

/** Returns a function that makes a store with the given file. */
async function offline({proxy, connect}) {
  const {state} = connect((await startSwitch(proxy)).url).hub.swarm().join("kim");
  return async bytes => {
    const store = newFolder();
    const file = join(store, "typescript.store");
    if (bytes) await writeFile(file, bytes);
    return {store, file, open: (key = "doc") => state.copy(key, "document", {store})};
  };
}

/** The sample's first record, with a change and a valid checksum. */
function sampleWith(change) {
  const record = JSON.parse(String(SAMPLE).split("\n")[0].slice(17));
  change(record);
  const json = JSON.stringify(record);
  return `${createHash("sha256").update(json).digest("hex").slice(0, 16)} ${json}\n`;
}

test("the sample of version 1 opens", async context => {
  const copy = await (await (await offline(context))(SAMPLE)).open();
  const confirmed = {n: 5, ratio: 2, text: "Héllo"};
  assert.deepEqual(copy.unsentEdits, {count: 3, confirmed, value: {...confirmed, text: "Héllo, world 😀"}});
  assert.deepEqual(
      copy.refusedEdits.map(({code, patch}) => [code, patch]), [["merge_conflict", [{path: "/n", old: 0, new: 1}]]]);
});

test("a newer version, another key and a store in use are refused and left as they are", async context => {
  const make = await offline(context);
  const cases =
      [[sampleWith(record => record.header.version = 2), "doc", "newer_version"], [SAMPLE, "x", "other_copy"]];
  for (const [bytes, key, code] of cases) {
    const {open, file} = await make(`${bytes}damage\n`);
    await assert.rejects(open(key), {code});
    assert.equal(await readFile(file, "utf8"), `${bytes}damage\n`);
  }
  const {open, file} = await make();
  const copy = await open();
  await assert.rejects(open(), {code: "locked"});
  await copy.save();
  // A process in another container does this.
  await writeFile(`${file}.other`, SAMPLE);
  await rename(`${file}.other`, file);
  copy.appendText("/text", "a");
  for (const call of ["save", "close"]) await assert.rejects(copy[call](), {code: "locked"});
  assert.deepEqual(await readFile(file), SAMPLE);
});

test("a store with 10,000 refused edits takes no new edit", async context => {
  const bytes = sampleWith(record => record.refused = range(10_000).map(n => ({id: `${n}`, code: "merge_conflict"})));
  const copy = await (await (await offline(context))(bytes)).open();
  assert.throws(() => copy.appendText("/text", "a"), /discardRefused/);
  copy.discardRefused("0");
  copy.appendText("/text", "a");
});

test("an edit costs its own size, and one record replaces a log that has outgrown its first", async context => {
  const {open, file} = await (await offline(context))();
  const copy = await open();
  const append = async length => {
    copy.appendText("/text", "a".repeat(length));
    await copy.save();
    return (await readFile(file, "utf8")).trimEnd().split("\n");
  };
  await copy.save();
  await append(1_000_000);
  assert.equal((await append(1)).length, 1);
  assert((await append(1))[1].length < 400);
});

test("a damaged store is copied aside, and then opens with all records before the damage", async context => {
  const make = await offline(context);
  const original = await make();
  const copy = await original.open();
  await copy.save();
  for (const _ of range(6)) {
    copy.appendText("/text", "é");
    await copy.save();
  }
  await copy.close();
  const bytes = await readFile(original.file);
  for (const seed of range(60)) {
    const random = new Random(seed + 1);
    const at = seed === 1 ? bytes.length - 1 : random.below(bytes.length - 30);
    const head = bytes.subarray(0, at);
    const rests = [
      [], [Buffer.of(bytes[at] ^ 1 << random.below(8)), bytes.subarray(at + 1)],
      [Buffer.alloc(20), bytes.subarray(at + 20)]
    ];
    const damaged = Buffer.concat([head, ...rests[seed % 3]]);
    const intactLines = String(head).split("\n").length - 1;
    const {open, store} = await make(damaged);
    if (seed % 3 > 0 || intactLines === 0) {
      await assert.rejects(
          open(), {code: "damaged", message: /"doc".*\.damaged-.*open the copy again/}, `seed ${seed}`);
      const aside = (await readdir(store)).find(name => name.includes("damaged"));
      assert.deepEqual(await readFile(join(store, aside)), damaged);
    }
    const repaired = await open();
    assert.equal(repaired.value.text?.length ?? 0, Math.max(0, intactLines - 1), `seed ${seed}`);
    await repaired.close();
  }
});
