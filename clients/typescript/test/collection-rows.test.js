// Tests the rows and the records of a collection, without a hub.

import assert from "node:assert/strict";
import {test} from "node:test";

import {RowRecorder} from "../dist/collection/records.js";
import {RowTable} from "../dist/collection/rows.js";
import {SortedMap} from "../dist/collection/sorted-map.js";

const OWNER = {
  swarm: "default",
  agent: "kim",
  key: "t/",
  kind: "collection"
};
const QUERY = {
  source: "state",
  prefix: "t/"
};

function tableOf(count, present = row => row) {
  const table = new RowTable(present);
  const rows = Object.fromEntries(Array.from({length: count}, (_, n) => [`t/${n}`, {n}]));
  table.apply({cursor: "0", rows, reset: true});
  return table;
}

/** All objects that can be reached from a value. */
function partsOf(value, parts = new Set()) {
  if (typeof value !== "object" || parts.has(value)) return parts;
  for (const child of Object.values(value)) partsOf(child, parts);
  return parts.add(value);
}

test("a sorted map agrees with a Map, stays balanced, and keeps its earlier versions", () => {
  let seed = 1;
  const random = limit => (seed = seed * 48271 % 2147483647) % limit;
  const model = new Map();
  const versions = [];
  let map = new SortedMap();
  for (let step = 0; step < 5000; step++) {
    const key = `k${random(300)}`;
    const removes = random(5) < 2;
    map = removes ? map.without(key) : map.with(key, step);
    removes ? model.delete(key) : model.set(key, step);
    assert.deepEqual([map.size, map.has(key), map.get(key)], [model.size, model.has(key), model.get(key)]);
    if (step % 50 === 0) versions.push([map, [...model].sort(([first], [second]) => first < second ? -1 : 1)]);
  }
  for (const [version, entries] of versions) {
    const visited = [];
    version.forEach((value, key) => visited.push([key, value]));
    assert.deepEqual([[...version], visited], [entries, entries]);
    assert.deepEqual([...version.keys()].map((key, index) => [key, [...version.values()][index]]), entries);
    for (const {left, right} of partsOf(version)) assert(Math.abs((left?.height ?? 0) - (right?.height ?? 0)) <= 1);
  }
});

test("a changed row among 10,000 costs at most 3 times as much as among 100", () => {
  const costAmong = count => {
    let parsed = 0;
    const table = tableOf(count, row => (parsed++, row));
    const recorder = new RowRecorder(table, OWNER, QUERY);
    recorder.next();
    const cost = {objects: 0, saved: 0};
    parsed = 0;
    for (let n = 0; n < 100; n += 5) {
      const before = partsOf(table.rows);
      const {exact} = table;
      exact.keys = exact[Symbol.iterator] = () => assert.fail("a change must not visit all rows");
      recorder.noteChanges(table.apply({cursor: "1", rows: {[`t/${n}`]: {n: -1}}}));
      cost.saved += recorder.next().json.length;
      cost.objects += [...partsOf(table.rows)].filter(part => !before.has(part)).length;
    }
    return {...cost, parsed};
  };
  const [few, many] = [costAmong(100), costAmong(10_000)];
  assert(many.objects <= 3 * few.objects, `${many.objects} new objects, against ${few.objects}`);
  assert.deepEqual([many.saved, many.parsed], [few.saved, 20]);
});

test("an update that changes nothing keeps the map, and a reset keeps the equal rows", () => {
  const table = tableOf(3);
  const {rows} = table;
  assert.deepEqual(table.apply({cursor: "1", rows: {"t/0": {n: 0}, "unknown": null}}), []);
  assert.equal(table.rows, rows);
  assert.deepEqual(table.apply({cursor: "2", rows: {"t/0": {n: 0}, "t/1": {n: 5}}, reset: true}), ["t/2", "t/1"]);
  assert.equal(table.rows.get("t/0"), rows.get("t/0"));
  assert.deepEqual([table.rows.size, rows.size], [2, 3]);
});

test("a log stays bounded, and restores its rows only for the same query, swarm and version", () => {
  const table = tableOf(10);
  const recorder = new RowRecorder(table, OWNER, QUERY);
  let records = [];
  for (let n = 0; n < 5000; n++) {
    recorder.noteChanges(table.apply({cursor: `${n}`, rows: {[`t/${n % 20}`]: n % 7 ? {n} : null}}));
    const {index, json} = recorder.next();
    if (index === 0) records = [];
    records.push(json);
  }
  assert(records.length > 2 && records.join("").length < 70_000);
  const restore = (log, owner = OWNER, query = QUERY) => {
    const restored = new RowTable(row => row);
    new RowRecorder(restored, owner, query).restore(log);
    return [restored.cursor, [...restored.rows]];
  };
  assert.deepEqual(restore({records}), ["4999", [...table.rows]]);
  const [first, ...rest] = records;
  const unusable = [
    restore({records}, OWNER, {...QUERY, fields: ["n"]}),
    restore({records}, {...OWNER, swarm: "other"}),
    restore({records, isDamaged: true}),
    restore({records: [first.replace(`"version":1`, `"version":2`), ...rest]}),
    restore({records: [first, ...rest.slice(1)]}),
    restore({records: [first, "null"]}),
    restore({records: [first, "{"]}),
  ];
  for (const outcome of unusable) assert.deepEqual(outcome, [undefined, []]);
});
