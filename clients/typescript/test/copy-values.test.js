// Tests drafts and the memory of pending edits, without a hub.

import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {test} from "node:test";
import {inspect, promisify} from "node:util";

import {applyPatch, diff} from "../dist/copy/state/patch.js";
import {Drafting} from "../dist/copy/values/drafting.js";
import {freeze} from "../dist/copy/values/frozen.js";
import {parse} from "../dist/json-parser.js";
import {stringify} from "../dist/json.js";

function edited(value, change, exactFloats = false) {
  const drafting = new Drafting(exactFloats);
  const draft = {value: drafting.open(value)};
  change(draft);
  return drafting.finish(draft.value, value);
}

test("an edit shares the parts that it does not change, and does not look into unread ones", () => {
  const unread = new Proxy({}, {ownKeys: () => assert.fail("the part was read")});
  const before = {list: [{a: 1}, unread, {b: [2]}], read: {c: [3]}, unread};
  const after = edited(before, ({value}) => value.list[2].b.push(value.read.c[0]));
  assert.deepEqual(diff(before, after), [{path: "/list/2/b", index: 1, old: [], new: [3]}]);
  assert(after.read === before.read && after.unread === unread && after.list[0] === before.list[0]);
  assert.deepEqual(before.list[2], {b: [2]});
  assert.equal(edited(before, ({value}) => value.list[0].a = 1), before);
});

test("the flat records of a long list need no accessor, and stay shared unless they change", () => {
  const records = Array.from({length: 50}, (_, id) => ({id, note: null}));
  const before = [...records, {id: 50, tags: []}, JSON.parse("{\"__proto__\": 1}")];
  const after =
      edited(before, ({value}) => {
        assert.equal(Object.values(Object.getOwnPropertyDescriptors(value)).filter(each => each.get).length, 2);
        value[0].note = "changed";
        value[1].added = 1;
        delete value[2].note;
        value[3].note = undefined;
        value[50].tags.push("new");
        value.reverse();
      }).toReversed();
  assert.deepEqual(after.slice(0, 4), [{id: 0, note: "changed"}, {id: 1, note: null, added: 1}, {id: 2}, {id: 3}]);
  assert.deepEqual(after.flatMap((item, index) => item === before[index] ? [] : [index]), [0, 1, 2, 3, 50]);
  assert.deepEqual([before[0], before[50].tags], [{id: 0, note: null}, []]);
  assert.equal(edited(before, ({value}) => value[7].id = 7), before);
});

test("a converted object has its fields in the hub's order, because the copy keeps it once it is confirmed", () => {
  const after = edited({}, ({value}) => value.item = {toJSON: () => ({b: [{d: 1, c: 2}], a: 3})});
  assert.equal(JSON.stringify(after), "{\"item\":{\"a\":3,\"b\":[{\"c\":2,\"d\":1}]}}");
});

test("a draft works like a plain value", () => {
  const plain = {a: [{b: [1]}, 2], c: {d: null}};
  edited(plain, ({value}) => {
    for (const copy of [structuredClone(value), JSON.parse(JSON.stringify(value)), value])
      assert.deepEqual(copy, plain);
    assert.equal(inspect(value), inspect(plain));
  });
});

test("a draft that outlives its edit changes nothing", () => {
  const before = {read: [], unread: []};
  const added = [];
  let leaked;
  const after = edited(before, ({value}) => leaked = Object.assign(value, {added, read: value.read}));
  for (const list of [leaked.read, leaked.unread, added]) list.push(1);
  assert.deepEqual([before, after], [{read: [], unread: []}, {added: [], read: [], unread: []}]);
});

const EDITS = [
  [
    `{"a":2.0,"b":9007199254740993,"c":1e+20,"n":1}`, value => value.n++,
    `{"a":2.0,"b":9007199254740993,"c":1e+20,"n":2}`
  ],
  [`[{"a":2.0},{"a":2},3.0]`, value => value.shift(), `[{"a":2},3.0]`],
  [`[{"a":2.0},{"a":2},3.0]`, value => value.reverse(), `[3.0,{"a":2},{"a":2.0}]`],
  [`{"a":{"x":2.0},"b":[]}`, value => value.b.push(value.a), `{"a":{"x":2.0},"b":[{"x":2.0}]}`],
  [`{"a":[{"x":2.0}]}`, value => value.a = value.a.map(item => ({...item, y: 1})), `{"a":[{"x":2.0,"y":1}]}`],
  [`{"a":[{"x":2.0}]}`, value => value.a = structuredClone(value.a), `{"a":[{"x":2.0}]}`],
  [`{"__proto__":{"a":1},"b":1}`, value => value.__proto__.a++, `{"__proto__":{"a":2},"b":1}`],
  [`{"a":1}`, value => value.a = JSON.parse(`{"__proto__":[1]}`), `{"a":{"__proto__":[1]}}`],
  [
    `{"a":[1]}`, value => Object.assign(value, {a: undefined, constructor: new Date(0)}),
    `{"constructor":"1970-01-01T00:00:00.000Z"}`
  ],
];
test("an edit keeps the numbers that it does not change, and treats every name as data", () => {
  for (const [text, change, expected] of EDITS) {
    const before = parse(text);
    const after = edited(before, draft => change(draft.value));
    assert.deepEqual([stringify(after), stringify(applyPatch(before, diff(before, after)))], [expected, expected]);
    assert.equal(stringify(before), text);
  }
});

test("a draft can hold parts of a frozen value", () => {
  const before = parse(`{"a":{"x":2.0}}`);
  assert.equal(edited(before, ({value}) => value.b = freeze(before, false).a).b, before.a);
});

test("a draft that is not JSON is rejected with the place of the fault", () => {
  const faults = [
    [value => value.a.push(new Map()), /Map.*\/a\/1/],
    [value => value.a[2] = 1, /undefined.*\/a\/1/],
    [value => value.a[0].self = value, /circular/],
    [value => value["\ud800"] = 1, /surrogate/],
  ];
  for (const [change, message] of faults) assert.throws(() => edited({a: [{}]}, draft => change(draft.value)), message);
});

test("10,000 pending appends fit in a small heap", async () => {
  const program = `
    import {CopyState} from "${new URL("../dist/copy/state/copy-state.js", import.meta.url)}";
    const state = new CopyState("key", "document");
    state.receive({cursor: "0-1", patch: [{path: "", new: {list: [], text: "A log\\n" + "x".repeat(20_000) + "\\n"}}]});
    for (let n = 0; n < 10_000; n++) {
      const draft = state.beginDraft();
      const {list, text} = state.shown;
      const line = n % 4 ? "" : "a line that is long enough to slice\\n";
      state.commit(draft, {list: list.concat(n), text: text + line}, 0);
      state.dropDraft(draft);
    }
    console.log(state.pending.length);`;
  const options = ["--max-old-space-size=64", "--input-type=module", "--eval", program];
  const {stdout} = await promisify(execFile)(process.execPath, options, {env: {}});
  assert.equal(stdout, "10000\n");
});
