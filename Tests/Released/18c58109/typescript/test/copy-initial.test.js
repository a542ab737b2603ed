import assert from "node:assert/strict";

import {test} from "./support/fixtures.js";

test("of several initial values, exactly one is stored", async ({swarm}) => {
  const copies = await Promise.all(["a", "b", "c", "d"].map(name => {
    const {state} = swarm.join(name);
    // Each worker finds the key absent, as it does if all start at the same moment.
    state.read = async () => undefined;
    return state.copy("plan", "document", {initial: {owner: name, steps: [name]}});
  }));
  const {owner} = await swarm.state.get("plan");
  for (const copy of copies) assert.deepEqual(copy.value, {owner, steps: [owner]});
  await Promise.all(copies.map(copy => copy.close()));
});

test("an initial value does not change an existing key of any type", async ({alice}) => {
  const cases = [
    ["document", {steps: []}, {steps: ["removed"]}], ["counter", 5, 6], ["set", [1], [2]], ["map", {a: 1}, {b: 1}],
    ["register", null, 1]
  ];
  for (const [type, first, second] of cases) {
    for (const initial of [first, second]) {
      const copy = await alice.state.copy(type, type, {initial});
      assert.deepEqual(copy.value, first);
      await copy.close();
    }
  }
});
