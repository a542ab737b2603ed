import assert from "node:assert/strict";
import {test} from "node:test";

import {parse} from "../dist/json-parser.js";
import {Float, stringify, stringifyCanonical} from "../dist/json.js";
import {parseEvents} from "../dist/transport/events.js";
import {Random} from "./support/random.js";
import {randomValue} from "./support/values.js";

const SEEDS = Array.from({length: Number(process.env.FUZZ_SEEDS ?? 5000)}, (_, index) => index + 1);

/** What JSON.parse makes of the same text. */
function rounded(value) {
  if (typeof value === "bigint" || value instanceof Float) return Number(value);
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(rounded);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, rounded(item)]));
}

test("numbers keep their kind and their digits", () => {
  const cases = [
    ["9007199254740991", 9007199254740991],
    ["9007199254740992", 9007199254740992n],
    ["-9223372036854775808", -9223372036854775808n],
    ["2.0", new Float(2)],
    ["2.5", 2.5],
    ["0.0001", 0.0001],
    ["1e-07", 1e-7],
    ["9007199254740992.0", 2 ** 53],
    ["1e+20", 1e20],
  ];
  for (const [text, value] of cases) {
    assert.deepEqual(parse(text), value);
    assert.equal(stringify(value), text);
  }
  assert.equal(parse("2.0", false), 2);
  assert.equal(parse("2.0") * 3, 6);
});

test("random values survive a round trip", () => {
  for (const seed of SEEDS) {
    const value = randomValue(new Random(seed));
    assert.deepEqual(parse(stringify(value)), value, `seed ${seed}`);
    assert.deepEqual(JSON.parse(stringify(value)), rounded(value), `seed ${seed}`);
  }
});

test("the parser accepts exactly the damaged texts that JSON.parse accepts", () => {
  const pieces = [..."{}[],:\"\\ \n\t\r\v\u00a0\0-+.0019eEu", "\\u", "\\ud800", "\ud800", "null", "tru", "NaN", ""];
  const finite = (_, value) => value === Infinity || value === -Infinity ? assert.fail("too large") : value;
  let accepted = 0;
  for (const seed of SEEDS) {
    const random = new Random(seed);
    let text = stringify(randomValue(random));
    for (let edit = 0; edit < 4; edit++) {
      const place = random.below(text.length + 1);
      text = text.slice(0, place) + random.pick(pieces) + text.slice(place + random.below(3));
      let expected;
      try {
        expected = JSON.parse(text, finite);
      } catch {
        assert.throws(() => parse(text), SyntaxError, `seed ${seed}: ${text}`);
        continue;
      }
      // JSON.parse does not show a number that is too large if a duplicate key replaces it.
      if (/\d[eE]\+?\d{3}/.test(text)) continue;
      assert.deepEqual(rounded(parse(text)), expected, `seed ${seed}: ${text}`);
      accepted++;
    }
  }
  assert(accepted > SEEDS.length / 10);
});

test("a key named __proto__ is an ordinary key", () => {
  const value = parse(`{"__proto__": {"polluted": true}}`);
  assert.equal(value.polluted, undefined);
  assert.equal(stringify(value), `{"__proto__":{"polluted":true}}`);
});

test("deep nesting fails clearly, and long strings do not", () => {
  assert.throws(() => parse("[".repeat(100_000)), /nested deeper than 512/);
  const long = "\\\"é".repeat(1_000_000) + "x".repeat(10_000_000);
  assert(parse(stringify(long)) === long);
});

test("values that JSON would change are rejected with their place", () => {
  const circular = {};
  circular.self = circular;
  const cases = [
    [{a: [1, NaN]}, /NaN as JSON \(at \/a\/1\)/],
    [-Infinity, /-Infinity/],
    [undefined, /undefined/],
    [new Array(1), /undefined as JSON \(at \/0\)/],
    [2n ** 63n, /64-bit/],
    ["\ud800", /surrogate/],
    [{"\udc00": 1}, /surrogate/],
    [new Map([[1, 2]]), /Map/],
    [Promise.resolve(), /Promise/],
    [new Date(NaN), /invalid Date/],
    [[test], /function/],
    [circular, /circular/],
  ];
  for (const [value, message] of cases) assert.throws(() => stringify(value), {name: "TypeError", message});
  assert.throws(() => new Float(NaN), TypeError);
});

test("undefined fields are omitted, and toJSON is used", () => {
  assert.equal(stringify({gone: undefined, at: new Date(0)}), `{"at":"1970-01-01T00:00:00.000Z"}`);
});

test("the canonical form sorts keys by their UTF-8 bytes", () => {
  assert.equal(stringifyCanonical({"😀": 1, "\uffff": 2, 9: 3, 10: 4}), `{"10":4,"9":3,"\uffff":2,"😀":1}`);
});

test("events are parsed wherever the stream is split", async () => {
  const text = "retry: 1\n\n: comment\r\nevent: change\r\nid: 7\r\ndata: a:\r\ndata:b\r\n\r\ndata: c\n\ndata: cut\n";
  for (let place = 0; place <= text.length; place++) {
    const events = [];
    for await (const event of parseEvents([text.slice(0, place), text.slice(place)])) events.push(event);
    assert.deepEqual(events, [{name: "change", id: "7", data: "a:\nb"}, {name: "message", id: undefined, data: "c"}]);
  }
});
