// The report on the latest run. Agents write much of its text, so none of it is rendered as Markdown.
import {Problem} from "./api.js";
import {badge, count, grow, muted, pagedRows, section} from "./components.js";
import {h} from "./dom.js";
import {block, capitalize, duration, inline, joined, time, truncate} from "./format.js";
import {icon} from "./icons.js";
import {link, url} from "./links.js";
import {amountText, total} from "./runs.js";
import {withoutLogPath} from "./runner-records.js";
import {taskLink} from "./task-labels.js";

/** The minimum time between two loads, in milliseconds. The hub reads all tasks for each report. */
const reportInterval = 3000;
/** How long after its end a run is the first thing that the dashboard shows, in milliseconds. */
const currentPeriod = 7 * 86_400_000;

/**
 * For each stop reason and each outcome of a task, the task state whose color and icon it has.
 * @type {Record<string, string>}
 */
const tones = {
  running: "leased",
  finished: "completed",
  incomplete: "blocked",
  interrupted: "cancelled",
  out_of_budget: "blocked",
  halted: "dead",
  crashed: "dead",
  blocked: "blocked",
  failed: "dead",
  cancelled: "cancelled",
  reverted: "cancelled",
  landed: "completed",
  no_change: "completed",
  completed: "completed",
  in_progress: "leased",
  pending: "waiting"
};

/**
 * Returns null before the first run. Returns an error response instead of throwing it, so that attempts stay visible.
 * @param {Context} context
 * @returns {Promise<RunReport | Problem | null>}
 */
export async function loadReport({swarm, memo}) {
  const cache = memo("report", () => /** @type {Json} */ ({loadedAt: -Infinity}));
  if (performance.now() - cache.loadedAt < reportInterval) return cache.report;
  try {
    cache.report = (await swarm.get("/run-report")).report;
  } catch (error) {
    if (!(error instanceof Problem) || error.status === 0) throw error;
    cache.report = error;
  }
  cache.loadedAt = performance.now();
  return cache.report;
}

/**
 * Whether the dashboard should start on the latest run. It does until a week has passed, or other work has begun.
 * @param {Context} context
 */
export async function hasCurrentRun(context) {
  const report = await loadReport(context);
  if (!report || report instanceof Problem) return false;
  if (report.run.phase === "running") return true;
  if (Date.now() - Date.parse(report.run.ended_at) > currentPeriod) return false;
  return (await context.swarm.get("/overview", {limit: 1})).counts.leased === 0;
}

/** @param {string} status such as `out_of_budget` */
function statusBadge(status) {
  const tone = tones[status] ?? "waiting";
  return badge(tone, icon(tone), capitalize(status.replaceAll("_", " ")));
}

/** @param {string} text */
function command(text) { return h("pre", {class: "code"}, text); }

/** @param {string} text */
function warning(text) { return h("div", {class: "line warning tone-warning"}, icon("conflicts"), grow(block(text))); }

/**
 * Shows the headline, and how the run ended.
 * @param {RunReport | Problem} report
 * @param {Child} [action] follows the title
 */
export function reportHeader(report, action) {
  if (report instanceof Problem) {
    return h("p", {class: "callout tone-danger"}, `Could not load the report on the latest run: ${report.message}`);
  }
  const {run} = report;
  const branch = (/** @type {string} */ name) => h("code", {}, inline(name, 60));
  const elapsed = duration(Math.max(0, Date.parse(run.ended_at) - Date.parse(run.started_at)));
  const facts = [
    run.plan && ["Plan ", inline(run.plan, 60)],
    [branch(run.branch), run.base_branch && [" from ", branch(run.base_branch)]],
    run.ended_at ? ["ended ", time(run.ended_at), ` after ${elapsed}`] : ["started ", time(run.started_at)],
    amountText([report], "dollars") ?? "cost unknown",
    total([report], "tokens") > 0 && amountText([report], "tokens"),
  ];
  const content = [
    h("div", {class: "card-header"}, h("h3", {}, report.headline), statusBadge(run.stop_reason ?? run.phase)),
    run.stop_detail && block(run.stop_detail),
    muted(joined(facts, " · ")),
  ];
  return section([`Run ${run.number}`, action], h("div", {class: "panel card report-header"}, content));
}

/**
 * Shows the start of the summary. The rest of it and the changed files open on request.
 * @param {ReportedTask} task
 */
function summaryAndFiles(task) {
  /** @type {(label: string, content: Node) => Node} `data-focus` keeps only this task's details open in a redraw */
  const details = (label, content) => {
    return h("details", {}, h("summary", {"data-focus": `${label} ${task.task_id}`}, label), content);
  };
  const summary = task.summary?.trim() ?? "";
  const start = truncate(summary.split("\n", 4).join("\n").trimEnd(), 400);
  return [
    summary && h("blockquote", {}, block(start), start !== summary && details("Full summary", block(summary))),
    task.files.length > 0 && details("Changed files", h("pre", {class: "code"}, task.files.join("\n"))),
  ];
}

/**
 * @param {ReportedTask} task
 * @param {Run[]} attempts
 */
function taskRow(task, attempts) {
  // Each machine numbers its own attempts, so the same ID can belong to another task here.
  const isLocal = attempts.some((attempt) => attempt.id === task.attempt && attempt.task_id === task.task_id);
  const attempt = task.attempt && inline(`Attempt ${task.attempt}`, 30);
  const facts = [
    ...task.facts.map((fact) => inline(fact)),
    task.commit && h("code", {}, task.commit.slice(0, 12)),
    isLocal ? link(url("runs", task.attempt), attempt) : attempt,
  ];
  const content = [
    h("div", {class: "card-header"}, grow(taskLink({...task, id: task.task_id})), statusBadge(task.outcome)),
    facts.some(Boolean) && muted(joined(facts, " · ")),
    task.reason && block(withoutLogPath(task.reason)),
    task.warnings.map(warning),
    summaryAndFiles(task),
  ];
  return h("div", {class: "grow stack report-task"}, content);
}

/** @param {RunReport["needs_you"][number]} need */
function needRow(need) {
  return h("div", {class: "grow stack"}, block(withoutLogPath(need.text)), need.command && command(need.command));
}

/**
 * Shows what needs the user, the warnings, the tasks and the commands that publish the work.
 * @param {RunReport} report
 * @param {Run[]} attempts the attempts on the hub's machine
 * @param {Context} context
 */
export function reportSections(report, attempts, context) {
  /** @type {<T>(title: string, name: string, items: T[], row: (item: T) => Child) => Child} */
  const list = (title, name, items, row) => {
    return items.length > 0 && section([title, count(items.length)], pagedRows(name, items, row, context));
  };
  return [
    list("Needs your attention", "items", report.needs_you, needRow),
    list("Warnings", "warnings", report.warnings, warning),
    list("Tasks, riskiest first", "tasks", report.tasks, (task) => taskRow(task, attempts)),
    report.commands.length > 0 && section("Next steps", h("div", {class: "panel card"}, report.commands.map(command))),
  ];
}
