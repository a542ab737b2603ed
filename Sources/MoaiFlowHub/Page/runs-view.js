// The Runs view: the latest run's report, active attempts, the landing queue, finished attempts and the cost per task.
import {Problem} from "./api.js";
import {count, emptyState, grow, muted, pagedRows, rows, section, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {plural} from "./format.js";
import {url} from "./links.js";
import {loadReport, reportHeader, reportSections} from "./run-report.js";
import {costText, isActive, landingQueue, loadRuns, runPollInterval, runRow, runTitle, total} from "./runs.js";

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
  return section("Cost per task", pagedRows("costs", groups, row, context), sum);
}

/** @type {View} */
export const runsView = {
  title: "Runs",
  pollInterval: runPollInterval,
  load: async (context) => context.isAdmin ? Promise.all([loadRuns(context), loadReport(context)]) : null,
  /** @param {[Run[], RunReport | Problem | null] | null} data */
  draw(data, context) {
    if (!data) return adminsOnly();
    const [runs, report] = data;
    if (!runs.length && !report) return [viewHeader("Runs"), noRuns()];
    const working = runs.filter((run) => isActive(run) && !run.queued_at);
    const queue = landingQueue(runs).map((run, index) => [count(index + 1), runRow(run)]);
    const finished = runs.filter((run) => !isActive(run));
    const lists = [
      report && reportHeader(report),
      working.length > 0 &&
          section(["Active attempts", count(working.length)], rows(working.map((run) => runRow(run)))),
      queue.length > 0 && section(["Landing queue", count(queue.length)], rows(queue)),
      report && !(report instanceof Problem) && reportSections(report, runs, context),
      finished.length > 0 &&
          section(
              ["Finished attempts", count(finished.length)],
              pagedRows("attempts", finished, (run) => runRow(run), context)),
    ];
    if (!runs.length) return [viewHeader("Runs"), lists];
    const aside = h("aside", {"aria-label": "Cost"}, costPerTask(runs, context));
    return [viewHeader("Runs"), h("div", {class: "split"}, h("div", {}, lists), aside)];
  },
};
