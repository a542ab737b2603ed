// A task's timeline: its state changes, failures and notes, oldest first.
import {muted} from "./components.js";
import {h} from "./dom.js";
import {block, errorText, time} from "./format.js";
import {icon} from "./icons.js";
import {agentLink} from "./links.js";
import {markdown} from "./markdown.js";
import {stateLabels} from "./task-labels.js";

/** @typedef {{time: string, icon: string, text: Child, detail?: Child}} Item */

const eventLimit = 200;

/** Loads a task's history in the background, and again whenever the task changes. */
export class TaskHistory {
  /** @param {Context} context */
  constructor(context) {
    this.context = context;
    /** @type {Json[]} oldest first */
    this.events = [];
    this.revision = -1;
    this.hasOlder = false;
    this.isLoading = false;
    this.error = "";
  }

  /** @param {Task} task */
  async update(task) {
    if (this.isLoading || task.revision === this.revision) return;
    this.isLoading = true;
    try {
      const page = await this.context.swarm.get(`/tasks/${task.id}/history`, {limit: eventLimit});
      this.events = page.events.reverse();
      this.hasOlder = Boolean(page.next);
      this.revision = task.revision;
      this.error = "";
      this.context.refresh();
    } catch (error) { this.error = errorText(error); }
    this.isLoading = false;
  }
}

/**
 * Returns null for an event that is not worth showing, such as a lease renewal.
 * @param {Json} event
 * @param {Json | undefined} previous
 * @returns {Child}
 */
function describeEvent({state, agent_id: author, holder, attempt}, previous) {
  const who = agentLink(author);
  if (state === "leased") {
    const isRenewal = previous?.state === "leased" && previous.holder === holder && previous.attempt === attempt;
    return !isRenewal && [agentLink(holder ?? author), " claimed the task", attempt > 1 && ` (attempt ${attempt})`];
  }
  if (state === "completed") return [who, " completed the task"];
  if (state === "cancelled" && previous?.state !== state) return [who, " cancelled the task"];
  if (!previous) return null;
  if (previous.state === state) return [who, " updated the task"];
  if (previous.state === "dead" || previous.state === "cancelled") return [who, " retried the task"];
  if (previous.state === "leased" && state !== "dead") {
    return previous.holder === author ? [who, " released the task"] : [who, " unassigned ", agentLink(previous.holder)];
  }
  return `State changed to ${stateLabels[state]}`;
}

/**
 * @param {Task} task
 * @param {Json[]} events
 * @returns {Item[]}
 */
function items(task, events) {
  const created = {time: task.created_at, icon: "plus", text: [agentLink(task.agent_id), " created the task"]};
  const failures = task.failures.map(({time, agent_id: agent, attempt, reason}) => {
    const text = agent ? [`Attempt ${attempt} by `, agentLink(agent), " failed"] : "The task failed";
    return {time, icon: "dead", text, detail: block(reason)};
  });
  const notes = (task.notes ?? []).map(({time, agent_id: agent, text}) => {
    return {time, icon: "messages", text: [agentLink(agent), " added a note"], detail: markdown(text)};
  });
  // The history also has an event for each failure and note, with less detail.
  const failureTimes = new Set(failures.map(({time}) => time));
  const noteTimes = new Set(notes.map(({time}) => time));
  const changes = events.map((event, index) => {
    const previous = events[index - 1];
    const isEdit = event.state === previous?.state && event.state !== "leased";
    const isFailure = failureTimes.has(event.time) && (previous?.state === "leased" || event.state === "dead");
    const isCovered = isEdit ? noteTimes.has(event.time) : isFailure && event.state !== "leased";
    return {time: event.time, icon: isEdit ? "edit" : event.state, text: !isCovered && describeEvent(event, previous)};
  });
  const all = [created, ...failures, ...changes.filter(({text}) => text), ...notes];
  return all.sort((left, right) => Date.parse(left.time) - Date.parse(right.time));
}

/**
 * @param {Task} task
 * @param {TaskHistory} history
 */
export function taskTimeline(task, history) {
  const entries = items(task, history.events).map((item) => {
    const detail = item.detail && h("div", {class: "panel"}, item.detail);
    return h("li", {}, icon(item.icon), h("div", {}, h("p", {}, item.text, " ", time(item.time)), detail));
  });
  return [
    history.hasOlder && muted(`Showing the newest ${eventLimit} changes.`),
    h("ol", {class: "timeline"}, entries),
    history.error && h("p", {class: "error"}, `Could not load the task's history: ${history.error}`),
  ];
}
