// The draft of one key in a transaction, without a hub.

import assert from "node:assert/strict";
import {test} from "node:test";

import {Drafting} from "../dist/copy/values/drafting.js";
import {Float} from "../dist/index.js";
import {KeyDraft} from "../dist/transactions/key-draft.js";
import {partAt} from "../dist/transactions/paths.js";
import {sum} from "../dist/transactions/sums.js";

/** Returns a draft of the stored value, and a function that opens a path and returns its segments. */
function draftOf(stored) {
  const draft = new KeyDraft("key", new Drafting(false));
  const open = pointer => {
    const path = pointer.split("/").slice(1);
    const missing = draft.missingFor(path);
    if (missing) draft.open({path: missing, seen: partAt(stored, missing), check: 1});
    return path;
  };
  return {draft, open};
}

test("an initial value is written only if it changes", () => {
  for (const paths of [["/a/b"], ["/a/b", ""], ["", "/a/b"], ["/a", "/a/b", ""]]) {
    const {draft, open} = draftOf({other: 1});
    for (const pointer of paths) {
      const path = open(pointer);
      if (pointer === "/a/b") draft.initialize(path, []);
    }
    assert.deepEqual([draft.write(), draft.snapshot(["a", "b"])], [undefined, undefined], String(paths));
    draft.valueAt(["a", "b"]).push(1);
    assert.deepEqual(draft.snapshot(open("")), {other: 1, a: {b: [1]}}, String(paths));
  }
});

test("set writes a value that equals the initial one", () => {
  const {draft, open} = draftOf(undefined);
  draft.initialize(open(""), {n: 0});
  assert.equal(draft.write(), undefined);
  draft.set(["n"], 0);
  assert.deepEqual(draft.write(), {stateKey: "key", merge: {n: 0}});
});

test("a stored part that moves to the path of an initial value stays", () => {
  const {draft, open} = draftOf([{}, {tags: []}]);
  const list = draft.valueAt(open(""));
  draft.initialize(["0", "tags"], []);
  list.shift();
  assert.deepEqual(draft.write().merge, [{tags: []}]);
});

test("a read sees the unchecked edits that could affect it", () => {
  const cases = [
    [draft => draft.append(["list"], {id: "b", n: 5}), "/list/id=b/n", 5],
    [draft => draft.increment(["list", "0", "n"], 2), "/list/id=a/n", 3],
  ];
  for (const [edit, pointer, expected] of cases) {
    const {draft, open} = draftOf({list: [{id: "a", n: 1}]});
    open("/list/id=b");
    edit(draft);
    assert.equal(draft.snapshot(open(pointer)), expected);
    assert.deepEqual(draft.checks, [{stateKey: "key", path: "/list", check: 1}]);
  }
});

test("a part without a place is refused, and __proto__ stays a field", () => {
  const {draft, open} = draftOf({n: 1, list: []});
  open("");
  for (const path of [["n", "x"], ["list", "3"], ["list", "id=a", "x"]]) {
    assert.throws(() => draft.set(path, 1), /cannot write/);
  }
  assert.throws(() => draft.append(["n"], 1), /cannot append to \/n of "key"/);
  assert.throws(() => draft.increment(["list"], 1), /cannot add 1 to \/list of "key"/);
  assert.equal(draft.write(), undefined);
  draft.set(["__proto__", "x"], 1);
  assert.deepEqual([Object.keys(draft.write().merge), {}.x], [["__proto__", "list", "n"], undefined]);
});

test("sums are exact", () => {
  const cases = [
    [undefined, 2, 2],
    [0.5, 1, 1.5],
    [new Float(1), 1, new Float(2)],
    [Number.MAX_SAFE_INTEGER, 2, 2n ** 53n + 1n],
    [2n ** 53n, -1, Number.MAX_SAFE_INTEGER],
    ["0.10", "0.2", "0.30"],
    ["1e2", -100.25, "-0.25"],
    [undefined, "1.5", "1.5"],
    [1, "1.5", undefined],
    [null, 1, undefined],
    ["PT1S", "PT1S", undefined],
  ];
  for (const [value, amount, expected] of cases) assert.deepEqual(sum(value, amount), expected);
});
