// Finds the items that two sequences have in common (Myers, "An O(ND) Difference Algorithm and Its Variations", 1986).

/** The most insertions and removals to search for. Time and memory grow with its square. */
const distanceLimit = 400;

/**
 * Returns the index in `before` of each item of `after`, or -1 for a new item. If the sequences differ in too many
 * places, only their equal ends are matched.
 * @param {string[]} before
 * @param {string[]} after
 */
export function matchItems(before, after) {
  const origins = new Int32Array(after.length).fill(-1);
  let [start, beforeEnd, afterEnd] = [0, before.length, after.length];
  for (; start < beforeEnd && start < afterEnd && before[start] === after[start]; start += 1) origins[start] = start;
  while (start < beforeEnd && start < afterEnd && before[beforeEnd - 1] === after[afterEnd - 1]) {
    origins[--afterEnd] = --beforeEnd;
  }
  for (const [x, y] of commonPairs(before.slice(start, beforeEnd), after.slice(start, afterEnd))) {
    origins[start + y] = start + x;
  }
  return origins;
}

/**
 * Whether the best path to diagonal `k` ends with an insertion.
 * @param {Int32Array} previous the furthest position on each diagonal, with one edit less
 * @param {number} step the diagonal's index in its row: `k = 2 * step - distance`
 */
function isInsertion(previous, step) {
  return step === 0 || (step < previous.length && previous[step - 1] < previous[step]);
}

/**
 * @param {string[]} before
 * @param {string[]} after
 * @returns {number[][]} pairs of indices
 */
function commonPairs(before, after) {
  if (!before.length || !after.length) return [];
  const rows = [new Int32Array(1)];
  for (let distance = 1; distance <= distanceLimit; distance += 1) {
    const [previous, row] = [rows[distance - 1], new Int32Array(distance + 1)];
    rows.push(row);
    for (let step = 0; step <= distance; step += 1) {
      let x = isInsertion(previous, step) ? previous[step] : previous[step - 1] + 1;
      let y = x - (2 * step - distance);
      for (; x < before.length && y < after.length && before[x] === after[y]; x += 1) y += 1;
      row[step] = x;
      if (x >= before.length && y >= after.length) return traceBack(rows, step);
    }
  }
  return [];
}

/**
 * @param {Int32Array[]} rows
 * @param {number} step where the path ends in the last row
 */
function traceBack(rows, step) {
  const pairs = [];
  for (let distance = rows.length - 1; distance > 0; distance -= 1) {
    const previous = rows[distance - 1];
    const wasInsertion = isInsertion(previous, step);
    const first = wasInsertion ? previous[step] : previous[step - 1] + 1;
    for (let x = first; x < rows[distance][step]; x += 1) pairs.push([x, x - (2 * step - distance)]);
    if (!wasInsertion) step -= 1;
  }
  return pairs;
}
