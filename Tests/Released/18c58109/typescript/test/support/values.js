import {Float} from "../../dist/index.js";

const WORDS = ["", "a", "__proto__", "toJSON", "a_b", "aB", "é", "😀", "\uffff", "\u2028", "\0\n\"\\"];

/** A random value in the form that the client reads back. */
export function randomValue(random, depth = 0) {
  const child = () => randomValue(random, depth + 1);
  const word = () => random.list(3, () => random.pick(WORDS)).join("");
  const bits = () => new DataView(new Uint32Array([random.bits(), random.bits()]).buffer);
  const integer = big => Number.isSafeInteger(Number(big)) ? Number(big) : big;
  const float = number => Number.isSafeInteger(number) ? new Float(number + 0) : number;
  const scalars = [
    () => random.pick([null, true, false]),
    word,
    () => integer(bits().getBigInt64() >> BigInt(random.below(64))),
    () => integer(random.pick([2n ** 53n - 1n, 2n ** 53n, -(2n ** 53n), 2n ** 63n - 1n, -(2n ** 63n)])),
    () => float([bits().getFloat64(), 0.5].find(Number.isFinite)),
    () => float((random.below(2001) - 1000) * 10 ** (random.below(34) - 10)),
  ];
  const containers = [() => random.list(5, child), () => Object.fromEntries(random.list(5, () => [word(), child()]))];
  return random.pick(depth < 4 && random.below(2) ? containers : scalars)();
}
