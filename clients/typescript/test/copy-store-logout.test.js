// Tests `sendStored` and `clearStores`.

import assert from "node:assert/strict";
import {realpathSync} from "node:fs";
import {appendFile, mkdir, readdir, symlink, writeFile} from "node:fs/promises";
import {join, relative} from "node:path";

import {lockFolder} from "../dist/copy/store/folder-lock.js";
import {UnsentEditsError} from "../dist/index.js";
import {eventually, newFolder, range, startSwitch, test} from "./support/fixtures.js";

/** Each key has a store of that name in `root`. The client is offline at first. */
async function storing({proxy, connect}, options) {
  const network = await startSwitch(proxy);
  const client = connect(network.url, options);
  const root = realpathSync(newFolder());
  const open = (key, member = client.bob) =>
      member.state.copy(key, "document", {store: join(root, key), initial: {n: 0}});
  const editAndClose = async (key, member) => {
    const copy = await open(key, member);
    copy.edit(draft => draft.value.n++);
    await copy.close();
  };
  const outcomes = reports => Object.fromEntries(reports.map(({store, outcome}) => [relative(root, store), outcome]));
  const files = async () => (await readdir(root, {recursive: true})).sort();
  return {...network, ...client, state: client.bob.state, root, open, editAndClose, outcomes, files};
}

test("sendStored sends each closed store of its agent once, and reports refusals and stores in use", async context => {
  const {state, hub, alice, root, open, editAndClose, outcomes, setOnline} = await storing(context);
  for (const key of ["tickets/1", "tickets/2", "tickets/1/notes", "open", "locked"]) await editAndClose(key);
  await editAndClose("alice", alice);
  await editAndClose("elsewhere", hub.swarm().join("bob"));
  await open("open");
  const unlock = await lockFolder(join(root, "locked"));
  await context.alice.state.merge("tickets/2", {n: 5});
  setOnline(true);
  const reports = await state.sendStored(root);
  await unlock();
  const expected =
      {"locked": "in_use", "open": "in_use", "tickets/1": "sent", "tickets/1/notes": "sent", "tickets/2": "refused"};
  assert.deepEqual(outcomes(reports), expected);
  const {key, type, pendingEdits, refusedEdits} = reports.at(-1);
  assert.deepEqual([key, type, pendingEdits, refusedEdits[0].code], ["tickets/2", "document", 0, "merge_conflict"]);
  assert.deepEqual(outcomes(await state.sendStored(root)), {...expected, locked: "sent"});
  assert.deepEqual([await state.get("tickets/1"), await state.get("alice")], [{n: 1}, undefined]);
  assert.deepEqual((await open("tickets/2")).refusedEdits, refusedEdits);
});

test("without a hub, sendStored waits only once, and keeps the edits", async context => {
  const {state, root, open, editAndClose, setOnline} = await storing(context, {patienceMs: 1000});
  for (const n of range(40)) await editAndClose(`key-${n}`);
  await (await open("unchanged")).close();
  const reports = await state.sendStored(root);
  assert.equal(reports.pop().outcome, "sent");
  for (const {outcome, pendingEdits, error} of reports) {
    assert.deepEqual([outcome, pendingEdits, error.name], ["failed", 1, "UnreachableError"]);
  }
  assert(new Set(reports.map(report => report.error)).size <= 16);
  setOnline(true);
  await eventually(async () => (await state.sendStored(root)).every(report => report.outcome === "sent"));
  for (const n of range(40)) assert.deepEqual(await state.get(`key-${n}`), {n: 1});
});

test("sendStored gives way to a copy, and releases its stores when it is aborted", async context => {
  const {state, root, open, editAndClose, outcomes, requests} = await storing(context, {patienceMs: 600_000});
  for (const key of ["a", "b"]) await editAndClose(key);
  const begin = async (key, signal) => {
    const {length} = requests;
    const sending = state.sendStored(join(root, key), {signal});
    await eventually(() => requests.length > length);
    return {sending};
  };
  const controller = new AbortController();
  const aborted = await begin("a", controller.signal);
  controller.abort();
  await assert.rejects(aborted.sending, {name: "AbortError"});
  await (await lockFolder(join(root, "a")))();

  const {sending} = await begin("b");
  assert.deepEqual((await open("b")).value, {n: 1});
  assert.deepEqual(outcomes(await sending), {b: "in_use"});
});

test("clearStores closes and removes nothing while an edit is unsent", async context => {
  const {state, root, open, outcomes, files} = await storing(context);
  const [edited] = await Promise.all([open("edited"), open("unchanged")]);
  edited.edit(draft => draft.value.n++);
  const error = await state.clearStores(root).catch(error => error);
  assert(error instanceof UnsentEditsError);
  assert.deepEqual(error.stores.map(({key, pendingEdits}) => [key, pendingEdits]), [["edited", 1]]);
  edited.edit(draft => draft.value.n++);
  assert.equal((await files()).length, 4);
  const reports = await state.clearStores(root, {discardUnsent: true});
  assert.deepEqual([outcomes(reports), await files()], [{edited: "removed", unchanged: "removed"}, []]);
  assert.throws(() => edited.edit(() => {}), /closed/);
});

test("a closed store's edits keep copies and collections open, after the copies have sent theirs", async context => {
  const {state, root, open, editAndClose, setOnline} = await storing(context);
  await editAndClose("closed");
  setOnline(true);
  const [copy, rows] = await Promise.all([open("open"), state.collection("open", {store: join(root, "rows")})]);
  await copy.flush();
  copy.edit(draft => draft.value.n++);
  const error = await state.clearStores(root).catch(error => error);
  assert.deepEqual([error.stores.map(({key}) => key), await state.get("open")], [["closed"], {n: 1}]);
  copy.edit(draft => draft.value.n++);
  await eventually(() => rows.rows.get("open")?.n === 2);
});

test("clearStores throws a rejection that no flush has reported, and lists it when it removes it", async context => {
  const {state, root, open, editAndClose, setOnline} = await storing(context);
  await editAndClose("doc");
  await context.alice.state.merge("doc", {n: 5});
  setOnline(true);
  const copy = await open("doc");
  await eventually(() => copy.refusedEdits.length > 0);
  await assert.rejects(state.clearStores(root), {name: "EditRejectedError"});
  assert(copy.status.connected);
  const [{outcome, refusedEdits}] = await state.clearStores(root);
  assert.deepEqual([outcome, refusedEdits], ["removed", copy.refusedEdits]);
});

test("clearStores delivers the edits of connected copies, and includes a copy that is opening", async context => {
  const {state, root, open, files, setOnline} = await storing(context);
  setOnline(true);
  const copy = await open("a");
  await copy.flush();
  copy.edit(draft => draft.value.n++);
  await Promise.all([open("b"), state.clearStores(root), state.clearStores(root)]);
  assert.deepEqual([await state.get("a"), await files()], [{n: 1}, []]);
});

test("clearStores leaves everything that is not an unused store of its agent", async context => {
  const {state, alice, url, root, open, editAndClose, outcomes, files} = await storing(context);
  const outside = newFolder();
  await (await state.copy("outside", "document", {store: outside})).close();
  await symlink(outside, join(root, "link"));
  for (const key of ["shared", "locked", "damaged"]) await editAndClose(key);
  const others = [await open("alice", alice), await open("client", context.connect(url).bob)];
  for (const name of ["empty", "unreadable"]) await mkdir(join(root, name));
  const foreign = ["shared/notes.txt", "shared/typescript.store.bak", "unreadable/typescript.store"];
  for (const name of [...foreign, "shared/typescript.store.new"]) await writeFile(join(root, name), "text\n");
  await appendFile(join(root, "damaged/typescript.store"), "damage\n");
  const unlock = await lockFolder(join(root, "locked"));
  const reports = await state.clearStores(root, {discardUnsent: true});
  await unlock();
  assert.deepEqual(
      outcomes(reports),
      {client: "in_use", damaged: "removed", locked: "in_use", shared: "removed", unreadable: "failed"});
  for (const copy of others) await copy.save();
  const kept = ["alice", "client", "locked"].flatMap(name => [name, `${name}/typescript.store`]);
  const left = (await files()).filter(name => !name.startsWith("link/"));
  assert.deepEqual(left, [...kept, ...foreign, "empty", "link", "shared", "unreadable"].sort());
  assert.deepEqual(await readdir(outside), ["typescript.store"]);
});

test("damage and a failed save count as unsent edits", async context => {
  const {state, root, open} = await storing(context);
  await (await open("damaged")).close();
  await appendFile(join(root, "damaged/typescript.store"), "damage\n");
  await assert.rejects(state.clearStores(root), UnsentEditsError);
  assert.equal((await state.sendStored(root))[0].error.code, "damaged");

  await mkdir(join(root, "full/typescript.store.new"), {recursive: true});
  const copy = await open("full");
  copy.edit(draft => draft.value.n++);
  await assert.rejects(state.clearStores(root), {code: "io_error"});
  copy.edit(draft => draft.value.n++);
  await assert.rejects(copy.close(), {code: "io_error"});
});

test("a missing folder has no stores, and Node needs a folder", async ({bob: {state}}) => {
  for (const call of ["sendStored", "clearStores"]) {
    assert.deepEqual(await state[call](join(newFolder(), "missing")), []);
    await assert.rejects(state[call](), TypeError);
  }
});
