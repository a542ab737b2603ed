// Properties of "Comparing texts" in docs/internals/CopyProtocol.md.

import assert from "node:assert/strict";
import {readFileSync} from "node:fs";
import {test} from "node:test";

import {applyPatch, diff, inverseOf} from "../dist/copy/state/patch.js";
import {commonMatches} from "../dist/copy/values/sequences.js";
import {Random, seeded} from "./support/random.js";

const PIECES = ["a", "b", "the", "30", " ", " ", "-", "é", "😀", "😁", "\n", "\n", "\r\n"];
const REAL_TEXTS =
    ["../../../LICENSE", "../src/json.ts"].map(path => readFileSync(new URL(path, import.meta.url), "utf8"));

function checkedDiff(before, after, isTyped = true) {
  const steps = diff(before, after, () => isTyped);
  assert(applyPatch(before, steps) === after && applyPatch(after, inverseOf(steps)) === before);
  assert(steps.length <= 1000);
  let end = 0;
  for (const {at = 0, old, new: added} of steps) {
    assert(at >= end && old !== added && old.isWellFormed() && added.isWellFormed());
    end = at + Buffer.byteLength(added);
  }
  return steps;
}

seeded(3000, "the steps between any two texts ascend, and lead there one by one", random => {
  const pieces = random.list(40, () => random.pick(PIECES));
  const rarity = 1 + random.below(10);
  const after =
      pieces.flatMap(piece => random.below(rarity) ? piece : random.list(3, () => random.pick(PIECES))).join("");
  const steps = checkedDiff(pieces.join(""), after, random.below(2) === 0);
  assert.equal(steps.reduce((text, step) => applyPatch(text, [step]), pieces.join("")), after);
});

seeded(1000, "Myers' algorithm finds as many equal items as a full table", random => {
  const [before, after] = [0, 1].map(() => random.list(12, () => random.pick("abc")));
  let row = Array(after.length + 1).fill(0);
  for (const item of before) {
    const next = [0];
    after.forEach((other, index) => next.push(item === other ? row[index] + 1 : Math.max(row[index + 1], next[index])));
    row = next;
  }
  const matches = commonMatches(before, after, {work: Infinity});
  assert.equal(matches.length, row.at(-1));
  assert(matches.every(([first, second]) => before[first] === after[second]));
});

seeded(40, "replaced words of prose and code are all that the steps touch", random => {
  const before = random.pick(REAL_TEXTS);
  const replaced = [];
  const after = before.replace(/(?<= )[a-z]+(?= )/g, word => random.below(50) ? word : `X${replaced.push(word)}`);
  assert.deepEqual(checkedDiff(before, after).map(step => step.old), replaced);
});

test("large and repetitive texts get few steps", () => {
  for (const unit of ["ab ", "same line\n", "😀"]) {
    const middle = unit.repeat(50_000);
    assert.deepEqual(checkedDiff(`teh ${middle} teh`, `the ${middle} the`).map(step => step.old), ["teh", "teh"]);
  }
  const random = new Random(1);
  const noise = () => Array.from({length: 50_000}, () => random.pick("ab")).join(" ");
  assert.equal(checkedDiff(noise(), noise()).length, 1);
  const lines = (count, word) => Array.from({length: count}, (_, n) => `${n} ${"é".repeat(500)}\n${word}\n`).join("");
  assert.deepEqual([1000, 1001].map(count => checkedDiff(lines(count, "a"), lines(count, "b")).length), [1000, 1]);
});
