// Tests `subscribe` and `getSnapshot` against the contract of React's useSyncExternalStore.

import assert from "node:assert/strict";

import {eventually, test} from "./support/fixtures.js";

/** Records the snapshot at each notification. React calls both functions without their object. */
function watch({subscribe, getSnapshot}) {
  const seen = [];
  return {seen, unsubscribe: subscribe(() => seen.push(getSnapshot()))};
}

test("a subscriber sees a local edit before edit returns, and onChange does not", async ({alice}) => {
  const copy = await alice.state.copy("plan");
  const {seen, unsubscribe} = watch(copy);
  const changes = [];
  copy.onChange(change => changes.push(change));
  copy.edit(draft => draft.value.title = "a");
  assert.deepEqual([seen, changes], [[{title: "a"}], []]);
  copy.edit(draft => draft.value.title = "a");
  assert.throws(() => copy.edit(() => assert.fail("thrown")));
  unsubscribe();
  copy.edit(draft => draft.value.title = "b");
  await copy.flush();
  assert.deepEqual([seen.length, changes.length], [1, 2]);
});

const EDITS = {
  document: (draft, n) => draft.value[n] = [n],
  map: (draft, n) => draft.value[n] = [n],
  register: (draft, n) => draft.value = [n],
  set: (draft, n) => draft.value.push(n),
  counter: (draft, n) => draft.value += n,
};

for (const [kind, change] of Object.entries(EDITS)) {
  test(`the snapshot of a ${kind} is replaced only with a notification`, async ({alice, bob}) => {
    const [mine, theirs] = await Promise.all([alice.state.copy("key", kind), bob.state.copy("key", kind)]);
    const {seen} = watch(mine);
    assert.equal(mine.getSnapshot(), mine.getSnapshot());
    for (const [n, copy] of [mine, theirs, mine].entries()) {
      copy.edit(draft => change(draft, n + 1));
      assert.equal(mine.getSnapshot(), seen.at(-1));
      await copy.flush();
      await mine.flush();
      assert.equal(mine.getSnapshot(), seen.at(-1));
    }
    await theirs.flush();
    assert.deepEqual(seen.at(-1), theirs.value);
  });
}

test("a subscriber sees a rejected edit undone", async ({swarm, alice}) => {
  await swarm.setPolicy({pattern: "plan", schema: {additionalProperties: false}});
  await alice.state.merge("plan", {});
  const copy = await alice.state.copy("plan");
  const {seen} = watch(copy);
  copy.edit(draft => draft.value.title = "a");
  await assert.rejects(copy.flush(), {code: "schema_violation"});
  assert.deepEqual(seen, [{title: "a"}, {}]);
});

test("a subscriber can edit, and its error does not affect the others", async ({alice, warnings}) => {
  const copy = await alice.state.copy("n", "counter");
  copy.subscribe(() => copy.value === 1 && assert.fail("thrown"));
  copy.subscribe(() => copy.value === 1 && copy.edit(draft => draft.value++));
  const {seen} = watch(copy);
  copy.edit(draft => draft.value++);
  assert.equal(seen.at(-1), 2);
  await copy.close();
  assert.deepEqual([await alice.state.get("n"), warnings.length], [2, 1]);
});

test("a subscriber is notified when the copy fails", async ({hub, swarm, alice}) => {
  const copy = await alice.state.copy("plan");
  let calls = 0;
  copy.subscribe(() => calls++);
  await hub.deleteSwarm(swarm.name);
  await eventually(() => calls > 0);
  assert.throws(copy.getSnapshot, {code: "unknown_swarm"});
});
