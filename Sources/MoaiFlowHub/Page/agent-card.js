// Summarizes an agent: its health, its tasks and its reserved files.
import {agentChip, badge, button, grow, muted} from "./components.js";
import {h} from "./dom.js";
import {duration, inline, plural} from "./format.js";
import {icon} from "./icons.js";
import {reservedItems} from "./reservations.js";
import {taskLink} from "./task-labels.js";

/**
 * @typedef {object} Work
 * @property {Json[]} tasks tasks in progress, or their summaries
 * @property {Json[]} reservations
 * @property {Json[]} holdings how many tasks wait for each task in progress
 */

/** @param {Json} agent */
function healthBadge({health, stuck, leases}) {
  if (health === "failed") return badge("neutral", "Offline");
  if (health !== "healthy") return badge("warning", "Unresponsive");
  if (stuck) return badge("warning", "No progress");
  return leases.length ? badge("leased", "Working") : badge("good", "Idle");
}

/**
 * Sorts working agents first and offline agents last.
 * @param {Agent[]} agents
 */
export function sortAgents(agents) {
  const rank = (/** @type {Agent} */ agent) => agent.health === "failed" ? 2 : agent.leases.length ? 0 : 1;
  return [...agents].sort((left, right) => rank(left) - rank(right) || (left.agent_id < right.agent_id ? -1 : 1));
}

/**
 * @param {Agent} agent
 * @param {Context} context
 */
function removeButton({agent_id: name, health}, context) {
  const remove = context.action((author) => {
    return context.swarm.send("DELETE", `/agents/${encodeURIComponent(name)}?agent_id=${encodeURIComponent(author)}`);
  });
  const attributes = {"aria-label": `Remove ${name}`, "data-focus": `remove ${name}`};
  return context.isAdmin && health === "failed" && button("Remove", remove, attributes);
}

/**
 * @param {Agent} agent
 * @param {Work} work
 * @param {Context} context
 */
export function agentCard(agent, {tasks, reservations, holdings}, context) {
  const held = agent.leases.slice(0, 10).map(({id}) => {
    const task = tasks.find((task) => task.id === id) ?? context.records.get("tasks", id) ?? {id, title: "Task"};
    const waiting = holdings.find((holding) => holding.task_id === id)?.waiting ?? 0;
    const dependents = waiting > 0 && muted(`${plural(waiting, "task")} waiting for it`);
    return h("div", {class: "line"}, icon("leased"), grow(taskLink(task, 90), dependents));
  });
  const files = reservations.filter((reservation) => reservation.agent_id === agent.agent_id).flatMap(reservedItems);
  const isOffline = agent.health === "failed";
  const lastSeen = agent.silence_ms > 60_000 || (isOffline && agent.silence_ms) ? duration(agent.silence_ms) : null;
  const body = [
    agent.status !== undefined && agent.status !== null && h("p", {}, inline(agent.status)),
    held,
    agent.leases.length > held.length && muted(`and ${agent.leases.length - held.length} more`),
    !held.length && !isOffline && muted("No task"),
    files.length > 0 &&
        h("div", {class: "line muted"}, icon("file"), grow(h("code", {}, inline(files.join(", "), 120)))),
    lastSeen && muted(`Last seen ${lastSeen} ago`),
  ];
  const header =
      h("div", {class: "card-header"}, h("h3", {class: "grow"}, agentChip(agent.agent_id)), healthBadge(agent),
        removeButton(agent, context));
  return h("article", {class: "panel card agent-card"}, header, body);
}
