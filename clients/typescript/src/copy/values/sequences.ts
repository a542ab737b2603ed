// Finds the items that two sequences of lines or tokens have in common.

/** The indexes of one item in the old and the new sequence. */
export type Match = readonly[number, number];

/** The comparisons that a diff may still make. */
export interface Budget {
  work: number;
}

const REPEATED = -1;

/** The items that occur once on each side, in their old order. */
export function uniqueMatches(before: readonly string[], after: readonly string[]): Match[] {
  const newIndexes = indexesOf(after);
  const matches: Match[] = [];
  for (const [item, oldIndex] of indexesOf(before)) {
    const newIndex = newIndexes.get(item) ?? REPEATED;
    if (oldIndex !== REPEATED && newIndex !== REPEATED) matches.push([oldIndex, newIndex]);
  }
  return matches;
}

function indexesOf(items: readonly string[]): Map<string, number> {
  const indexes = new Map<string, number>();
  items.forEach((item, index) => indexes.set(item, indexes.has(item) ? REPEATED : index));
  return indexes;
}

interface Chain {
  match: Match;
  previous: Chain|undefined;
}

/** The longest subsequence that also has the new order, by patience sorting. */
export function longestOrdered(matches: readonly Match[]): Match[] {
  const piles: Chain[] = [];
  for (const match of matches) {
    let low = 0;
    for (let high = piles.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((piles[middle] as Chain).match[1] < match[1]) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    piles[low] = {match, previous: piles[low - 1]};
  }
  const ordered = [];
  for (let chain = piles.at(-1); chain; chain = chain.previous) ordered.push(chain.match);
  return ordered.reverse();
}

/**
 * A longest common subsequence, by Myers' "An O(ND) Difference Algorithm and Its Variations" (1986). It is empty if the
 * budget runs out.
 */
export function commonMatches(before: readonly string[], after: readonly string[], budget: Budget): Match[] {
  // rounds[d][i] is the furthest old index after d differences, of which i are removals.
  const rounds: Int32Array[] = [];
  for (let differences = 0; budget.work > 0; differences++) {
    const round = new Int32Array(differences + 1);
    for (let removals = 0; removals <= differences && budget.work > 0; removals++) {
      const shift = differences - 2 * removals;
      const start = entryOf(rounds.at(-1), removals);
      let end = start;
      while (end < before.length && before[end] === after[end + shift]) end++;
      round[removals] = end;
      budget.work -= 1 + end - start;
      if (end >= before.length && end + shift >= after.length) return traceBack([...rounds, round], removals);
    }
    rounds.push(round);
  }
  return [];
}

/** The old index after one more insertion or removal, whichever gets further. */
function entryOf(previous: Int32Array|undefined, removals: number): number {
  return Math.max(previous?.[removals] ?? 0, (previous?.[removals - 1] ?? -1) + 1);
}

function traceBack(rounds: Int32Array[], lastRemovals: number): Match[] {
  const matches: Match[] = [];
  let removals = lastRemovals;
  for (let round = rounds.pop(); round; round = rounds.pop()) {
    const previous = rounds.at(-1);
    const start = entryOf(previous, removals);
    const shift = rounds.length - 2 * removals;
    for (let index = (round[removals] as number) - 1; index >= start; index--) matches.push([index, index + shift]);
    if (previous?.[removals] !== start) removals--;
  }
  return matches.reverse();
}
