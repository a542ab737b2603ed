// The Runs view: active attempts, the landing queue, finished attempts and the cost per task.
import {button, count, emptyState, grow, muted, rows, section, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {plural} from "./format.js";
import {url} from "./links.js";
import {costText, isActive, landingQueue, loadRuns, runPollInterval, runRow, runTitle, total} from "./runs.js";

/** The number of finished attempts and of tasks to show at first, and to add with each click. */
const pageSize = 25;

export function adminsOnly() {
  const reason = "Transcripts contain source code and command output. Sign in with an admin token to see them.";
  return [viewHeader("Runs"), emptyState("runs", "Runs require the admin role", reason)];
}

function noRuns() {
  const code = (/** @type {string} */ text) => h("code", {}, text);
  return emptyState(
      "runs", "No runs yet", "Start agents with ", code("moai-flow run"), " in this project, or with ", code("--data"),
      " and this hub's data folder.", h("br"), "Attempts of runs started with ", code("--hub"), " do not appear here.");
}

/**
 * A list that shows its first items, and more on request.
 * @template T
 * @param {string} name
 * @param {T[]} items
 * @param {(item: T) => Child} row
 * @param {Context} context
 */
function pagedRows(name, items, row, {memo, redraw}) {
  const shown = memo(`shown ${name}`, () => ({count: pageSize}));
  const showMore = () => {
    shown.count += pageSize;
    redraw();
  };
  const more = items.length > shown.count && h("p", {class: "feed-footer"}, button(`Show more ${name}`, showMore));
  return [rows(items.slice(0, shown.count).map(row)), more];
}

/**
 * @param {Run[]} runs
 * @param {Context} context
 */
function costPerTask(runs, context) {
  /** @type {Map<string, Run[]>} */
  const byTask = new Map();
  for (const run of runs) {
    const key = run.task_id ?? run.id;
    byTask.set(key, [...byTask.get(key) ?? [], run]);
  }
  const groups = [...byTask.values()];
  groups.sort((a, b) => total(b, "dollars") - total(a, "dollars") || total(b, "tokens") - total(a, "tokens"));
  const row = (/** @type {Run[]} */ group) => {
    const [latest] = group;
    const href = latest.task_id ? url("tasks", latest.task_id) : url("runs", latest.id);
    const title = grow(h("a", {href}, runTitle(latest)), group.length > 1 && muted(plural(group.length, "attempt")));
    return [title, h("span", {class: "cost"}, costText(group))];
  };
  const sum = muted(`Total for ${plural(runs.length, "attempt")}: ${costText(runs)}`);
  return section("Cost per task", pagedRows("tasks", groups, row, context), sum);
}

/** @type {View} */
export const runsView = {
  title: "Runs",
  pollInterval: runPollInterval,
  load: async (context) => context.isAdmin ? loadRuns(context) : null,
  /** @param {Run[] | null} runs */
  draw(runs, context) {
    if (!runs) return adminsOnly();
    if (!runs.length) return [viewHeader("Runs"), noRuns()];
    const working = runs.filter((run) => isActive(run) && !run.queued_at);
    const queue = landingQueue(runs).map((run, index) => [count(index + 1), runRow(run)]);
    const finished = runs.filter((run) => !isActive(run));
    const lists = [
      working.length > 0 &&
          section(["Active attempts", count(working.length)], rows(working.map((run) => runRow(run)))),
      queue.length > 0 && section(["Landing queue", count(queue.length)], rows(queue)),
      finished.length > 0 &&
          section(
              ["Finished attempts", count(finished.length)],
              pagedRows("attempts", finished, (run) => runRow(run), context)),
    ];
    const aside = h("aside", {"aria-label": "Cost"}, costPerTask(runs, context));
    return [viewHeader("Runs"), h("div", {class: "split"}, h("div", {}, lists), aside)];
  },
};
