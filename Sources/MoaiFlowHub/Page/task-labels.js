// How tasks, their states and their priorities are named and shown.
import {badge} from "./components.js";
import {h} from "./dom.js";
import {capitalize, inline, joined} from "./format.js";
import {icon} from "./icons.js";
import {url} from "./links.js";
import {hasGivenUp} from "./runner-records.js";

/**
 * The label for each state of the API, in the order of the task list.
 * @type {Record<string, string>}
 */
export const stateLabels = {
  dead: "Failed",
  blocked: "Blocked",
  leased: "In progress",
  ready: "Ready",
  waiting: "Waiting",
  completed: "Done",
  cancelled: "Cancelled"
};

/**
 * The state to show. A task whose agent gave up is `dead` in the API, but the runner calls it blocked.
 * @param {Json} task a task or a task summary
 * @returns {string}
 */
export function shownState({state, reason, failures}) {
  return state === "dead" && hasGivenUp(failures?.at(-1)?.reason ?? reason) ? "blocked" : state;
}

/**
 * The number of tasks in each shown state.
 * @param {Overview} overview
 * @returns {Record<string, number>}
 */
export function shownCounts({counts, stuck, failed}) {
  const givenUp = failed.filter((task) => shownState(task) === "blocked").length;
  // The API reports a task that is blocked only indirectly as waiting.
  const waiting = counts.waiting + counts.blocked - stuck;
  return {...counts, waiting, blocked: stuck + givenUp, dead: counts.dead - givenUp};
}

/** From highest to lowest. */
export const priorities = ["critical", "high", "medium", "low", "background"];
export const priorityChoices = priorities.map((priority) => [priority, capitalize(priority)]);

/**
 * A task's title. A task without one is named after its payload.
 * @param {Json} task
 * @returns {string}
 */
export function taskTitle({title, payload}) {
  if (title) return title;
  if (typeof payload === "string") return payload.trim().split("\n", 1)[0].replace(/^#+ /, "") || "Untitled";
  const named = payload?.title ?? payload?.name ?? payload?.summary ?? payload?.task;
  return typeof named === "string" ? named : JSON.stringify(payload) ?? "Untitled";
}

/**
 * A task's number and title, such as "#12 Write the parser".
 * @param {Json} task
 */
export function taskName(task) { return task.number ? `#${task.number} ${taskTitle(task)}` : taskTitle(task); }

/** @param {Json} task a task or a task summary */
export function taskLink(task, limit = 120) {
  const number = task.number && [h("span", {class: "number"}, `#${task.number}`), " "];
  return h("a", {href: url("tasks", task.id), class: "task"}, number, inline(taskTitle(task), limit));
}

/** @param {string} state */
export function stateBadge(state) { return badge(state, icon(state), stateLabels[state] ?? state); }

/**
 * The default priority has no badge.
 * @param {string} priority
 */
export function priorityBadge(priority) {
  const tone = priority === "critical" ? "danger" : priority === "high" ? "warning" : "neutral";
  return priority !== "medium" && badge(tone, capitalize(priority));
}

/**
 * Names the root causes of a block.
 * @param {Json} task
 * @param {Json[]} blockers task summaries
 * @returns {Child}
 */
export function describeBlockers(task, blockers) {
  const others = blockers.filter(({id}) => id !== task.id);
  const reason = blockers.length ? blockers.find(({id}) => id === task.id)?.reason : task.reason;
  if (!others.length) return reason ? `Blocked because ${reason}` : "Blocked";
  const causes = others.slice(0, 3).map((blocker) => {
    const isStopped = blocker.state === "dead" || blocker.state === "cancelled";
    const cause = isStopped ? stateLabels[shownState(blocker)].toLowerCase() : blocker.reason;
    return [taskLink(blocker, 60), ` (${cause})`];
  });
  const rest = others.length > 3 && ` and ${others.length - 3} more`;
  return ["Blocked by ", joined(causes), rest, reason && `, and because ${reason}`];
}
