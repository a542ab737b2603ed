// The work of a copy grows with its edits, and not with their square. The tests count blocks instead of seconds.

import assert from "node:assert/strict";
import {Session} from "node:inspector/promises";
import {after, test} from "node:test";

// The engine counts only in functions that it compiles from now on.
const inspector = new Session();
inspector.connect();
after(() => inspector.disconnect());
await inspector.post("Profiler.enable");
await inspector.post("Profiler.startPreciseCoverage", {callCount: true, detailed: true});
const {CopyState} = await import("../dist/copy/state/copy-state.js");
const {diff} = await import("../dist/copy/state/patch.js");

/** Leaves out the code that copies and compares values, because a new list takes a pass over its items. */
async function blocksRun(work) {
  await inspector.post("Profiler.takePreciseCoverage");
  work();
  const {result} = await inspector.post("Profiler.takePreciseCoverage");
  const scripts = result.filter(({url}) => url.includes("/copy/state/") && !url.endsWith("/patch.js"));
  const ranges = scripts.flatMap(script => script.functions).flatMap(each => each.ranges);
  return ranges.reduce((sum, range) => sum + range.count, 0);
}

const increment = name => value => ({...value, [name]: value[name] + 1});
const append = (value, item) => ({...value, items: [...value.items, item]});

/** Each edit is followed by a foreign one. Then the hub confirms the edits one by one, between further ones. */
function burst(count, own, foreign) {
  const state = new CopyState("key", "document");
  state.receive({cursor: "0-0", patch: [{path: "", new: {items: [], other: 0, tokens: 0}}]}, 0);
  const receive = (value, decided) => state.receive({cursor: "0-1", patch: diff(state.confirmed, value), decided}, 0);
  for (let n = 1; n <= count; n++) {
    const draft = state.beginDraft();
    state.dropDraft(draft);
    state.commit(draft, own(state.shown, n), 0);
    receive(foreign(state.confirmed, -n));
  }
  for (let n = 1; n <= count; n++) {
    receive(own(state.confirmed, n), n);
    receive(foreign(state.confirmed, -count - n));
  }
  assert.deepEqual([state.pending, state.shown], [[], state.confirmed]);
}

const CASES = {
  "one sum": [increment("tokens"), increment("tokens")],
  "two fields": [increment("tokens"), increment("other")],
  "one list": [append, append],
};

for (const [name, changes] of Object.entries(CASES)) {
  test(`four times the edits of two writers take four times the work, in ${name}`, async () => {
    const few = await blocksRun(() => burst(150, ...changes));
    const many = await blocksRun(() => burst(600, ...changes));
    assert(many < 4.4 * few, `${few} and ${many} blocks`);
  });
}
