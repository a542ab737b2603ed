// Lays out a dependency graph in columns, from left to right.
//
// An edge that skips columns passes through a reserved lane in each of them, and bends only in the gaps between
// columns. It therefore never runs behind a box. All edges from one task share their lanes.

export const boxWidth = 188;
export const boxHeight = 48;
const columnGap = 56;
const laneHeight = 2;
const rowGap = 14;
const groupGap = 32;
const sweeps = 8;

/** @typedef {{id: string, depends_on: string[]}} Input */
/** @typedef {{x: number, y: number}} Point */

/**
 * A box, or a lane for the edges from one task. `y` is the vertical center.
 * @typedef {{id: string | null, column: number, y: number, left: Slot[], right: Slot[]}} Slot
 */

/**
 * @typedef {object} Layout
 * @property {Map<string, Point>} boxes the top left corner of each task
 * @property {{from: string, to: string, path: string}[]} edges
 * @property {number} width
 * @property {number} height
 */

/**
 * Creates a slot for each task, with its dependencies in `left` and its dependents in `right`.
 * @param {Input[]} tasks
 */
function createSlots(tasks) {
  /** @type {Map<string, Slot>} */
  const slots = new Map(tasks.map(({id}) => [id, {id, column: 0, y: 0, left: [], right: []}]));
  for (const task of tasks) {
    for (const id of new Set(task.depends_on)) {
      const [from, to] = [slots.get(id), slots.get(task.id)];
      if (from && to) connect(from, to);
    }
  }
  return [...slots.values()];
}

/**
 * @param {Slot} from
 * @param {Slot} to
 */
function connect(from, to) {
  from.right.push(to);
  to.left.push(from);
}

/**
 * Splits the graph into groups that have no edges between them, largest first.
 * @param {Slot[]} slots
 */
function connectedGroups(slots) {
  const remaining = new Set(slots);
  const groups = [];
  for (const start of remaining) {
    const group = new Set([start]);
    for (const slot of group) {
      remaining.delete(slot);
      for (const neighbor of [...slot.left, ...slot.right]) group.add(neighbor);
    }
    groups.push([...group]);
  }
  return groups.sort((left, right) => right.length - left.length);
}

/**
 * Puts each task to the right of its dependencies. The hub rejects cycles, so a topological order exists.
 * @param {Slot[]} slots
 */
function assignColumns(slots) {
  const unplaced = new Map(slots.map((slot) => [slot, slot.left.length]));
  const order = slots.filter((slot) => !slot.left.length);
  for (const slot of order) {
    for (const next of slot.right) {
      next.column = Math.max(next.column, slot.column + 1);
      unplaced.set(next, (unplaced.get(next) ?? 0) - 1);
      if (unplaced.get(next) === 0) order.push(next);
    }
  }
  // Moving a task next to its dependents shortens the edges if it has more dependents than dependencies.
  for (const slot of order.reverse()) {
    if (slot.right.length > slot.left.length) slot.column = Math.min(...slot.right.map(({column}) => column)) - 1;
  }
}

/**
 * Replaces each edge with a route that has one slot in each column.
 * @param {Slot[]} slots
 */
function addLanes(slots) {
  const dependents = slots.map((slot) => slot.right);
  for (const slot of slots) Object.assign(slot, {left: [], right: []});
  /** @type {Slot[][]} */
  const columns = [];
  /** @type {Slot[][]} */
  const routes = [];
  slots.forEach((source, index) => {
    (columns[source.column] ??= []).push(source);
    const trunk = [source];
    for (const target of dependents[index].filter(({column}) => column > source.column)) {
      const span = target.column - source.column;
      while (trunk.length < span) {
        const lane = {id: null, column: source.column + trunk.length, y: 0, left: [], right: []};
        (columns[lane.column] ??= []).push(lane);
        connect(trunk[trunk.length - 1], lane);
        trunk.push(lane);
      }
      connect(trunk[span - 1], target);
      routes.push([...trunk.slice(0, span), target]);
    }
  });
  return {columns: columns.filter(Boolean), routes};
}

/** @param {Slot} slot */
function heightOf(slot) { return slot.id === null ? laneHeight : boxHeight; }

/**
 * Sorts a column by the mean position of each slot's neighbors, which reduces crossings. Then moves the slots as close
 * to those positions as possible without overlap: slots that would overlap form a run, which centers on their mean.
 * @param {Slot[]} column
 * @param {"left" | "right"} side
 */
function arrangeColumn(column, side) {
  for (const slot of column.filter((slot) => slot[side].length)) {
    slot.y = slot[side].reduce((sum, neighbor) => sum + neighbor.y, 0) / slot[side].length;
  }
  column.sort((upper, lower) => upper.y - lower.y);
  /** @type {{slots: Slot[], sum: number}[]} */
  const runs = [];
  const shift = (/** @type {{slots: Slot[], sum: number}} */ run) => run.sum / run.slots.length;
  let top = 0;
  for (const slot of column) {
    const packed = top + heightOf(slot) / 2;
    top += heightOf(slot) + rowGap;
    let run = {slots: [slot], sum: slot.y - packed};
    slot.y = packed;
    while (runs.length && shift(runs[runs.length - 1]) > shift(run)) {
      const [above] = runs.splice(-1);
      above.slots.push(...run.slots);
      above.sum += run.sum;
      run = above;
    }
    runs.push(run);
  }
  for (const run of runs) {
    for (const slot of run.slots) slot.y += shift(run);
  }
}

/**
 * Lays out one connected group, with its top left corner at the origin.
 * @param {Slot[]} slots
 */
function layOutGroup(slots) {
  assignColumns(slots);
  const {columns, routes} = addLanes(slots);
  for (let sweep = 0; sweep < sweeps; sweep += 1) {
    for (const column of [...columns].reverse()) arrangeColumn(column, "right");
    for (const column of columns) arrangeColumn(column, "left");
  }
  const top = Math.min(...columns.map(([first]) => first.y - boxHeight / 2));
  const bottom = Math.max(...columns.map((column) => column[column.length - 1].y + boxHeight / 2));
  columns.forEach((column, index) => {
    for (const slot of column) Object.assign(slot, {column: index, y: Math.round(slot.y - top)});
  });
  return {slots, routes, width: columns.length * (boxWidth + columnGap) - columnGap, height: bottom - top};
}

/**
 * @param {Slot[]} route
 * @param {Point} origin
 */
function pathOf(route, origin) {
  const steps = route.map((slot, index) => {
    const x = origin.x + slot.column * (boxWidth + columnGap);
    const y = origin.y + slot.y;
    if (index === 0) return `M${x + boxWidth} ${y}`;
    const middle = x - columnGap / 2;
    const bend = `C${middle} ${origin.y + route[index - 1].y} ${middle} ${y} ${x - 8} ${y}`;
    return `${bend}H${slot.id === null ? x + boxWidth : x - 1}`;
  });
  return steps.join("");
}

/**
 * @param {Input[]} tasks dependencies that are not in the list are ignored
 * @returns {Layout}
 */
export function layOutGraph(tasks) {
  const groups = connectedGroups(createSlots(tasks)).map(layOutGroup);
  // The groups fill rows like words in a paragraph. The row width gives the whole graph about the shape of a screen.
  const area = groups.reduce((sum, {width, height}) => sum + (width + columnGap) * (height + groupGap), 0);
  const rowWidth = Math.max(Math.sqrt(area * 1.8), ...groups.map(({width}) => width));
  /** @type {Layout} */
  const layout = {boxes: new Map(), edges: [], width: 0, height: 0};
  let origin = {x: 0, y: 0};
  for (const {slots, routes, width, height} of groups) {
    if (origin.x + width > rowWidth) origin = {x: 0, y: layout.height + groupGap};
    for (const {id, column, y} of slots) {
      layout.boxes.set(id ?? "", {x: origin.x + column * (boxWidth + columnGap), y: origin.y + y - boxHeight / 2});
    }
    for (const route of routes) {
      layout.edges.push({from: route[0].id ?? "", to: route[route.length - 1].id ?? "", path: pathOf(route, origin)});
    }
    layout.width = Math.max(layout.width, origin.x + width);
    layout.height = Math.max(layout.height, origin.y + height);
    origin = {x: origin.x + width + columnGap, y: origin.y};
  }
  return layout;
}
