import {test} from "node:test";

/** A test that runs `body` with `count` generators, and names the seed that fails. */
export function seeded(count, name, body) {
  test(name, () => {
    for (let seed = 1; seed <= count; seed++) {
      try {
        body(new Random(seed));
      } catch (cause) {
        throw new Error(`seed ${seed} failed`, {cause});
      }
    }
  });
}

/** A seeded generator (xorshift32), so that a failure can be replayed. */
export class Random {
  constructor(seed) {
    this.state = Math.imul(seed, 2654435761) || 1;
  }

  bits() {
    this.state ^= this.state << 13;
    this.state ^= this.state >>> 17;
    this.state ^= this.state << 5;
    return this.state >>> 0;
  }

  below(limit) {
    return this.bits() % limit;
  }

  pick(items) {
    return items[this.below(items.length)];
  }

  list(limit, make) {
    return Array.from({length: this.below(limit)}, make);
  }
}
