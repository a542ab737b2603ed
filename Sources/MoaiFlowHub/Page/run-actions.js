// Steering an attempt: sending its agent a message, stopping it, and retrying its task with a note.
import {button, field, muted} from "./components.js";
import {confirmAction, openDialog} from "./dialog.js";
import {h} from "./dom.js";
import {isActive, runTitle} from "./runs.js";

/**
 * Unsent messages by attempt. The message form stays live during redraws, so `saveDrafts` does not cover it.
 * @type {Map<string, string>}
 */
const drafts = new Map();

/**
 * @param {Run} run
 * @param {Json} request
 * @param {string} author
 * @param {Context} context
 */
function send(run, request, author, {swarm}) {
  return swarm.post("/messages", {agent_id: author, to: run.runner, body: {run: run.id, ...request}});
}

/**
 * @param {Run} run
 * @param {Context} context
 */
export function messageForm(run, context) {
  const input = () => drafts.set(run.id, text.value);
  const attributes = {required: true, pattern: ".*\\S.*", maxlength: 4000, autocomplete: "off", class: "grow", input};
  const label = "Send the agent a message";
  const text = h("input", {...attributes, placeholder: label, "aria-label": label, value: drafts.get(run.id)});
  const submit = context.action(async (author) => {
    const sent = text.value;
    await send(run, {text: sent}, author, context);
    if (text.value !== sent) return;
    text.value = "";
    drafts.delete(run.id);
  });
  return h("form", {class: "toolbar", "data-persistent": true, submit}, text, h("button", {class: "primary"}, "Send"));
}

/**
 * @param {Run} run
 * @param {Context} context
 */
function confirmStop(run, context) {
  const effect = run.task_id ? "The agent stops and its work is saved. The task fails until you retry it." :
                               "The agent stops, and no tasks are added.";
  const body = [h("p", {}, h("strong", {}, runTitle(run))), muted(effect)];
  const text = {title: "Stop this attempt?", body, confirm: "Stop attempt", dismiss: "Keep running"};
  confirmAction(context, text, (author) => send(run, {stop: true}, author, context));
}

/**
 * @param {Run} run
 * @param {Context} context
 */
function openRetry(run, context) {
  const note = h("textarea", {name: "note", rows: 4}, drafts.get(run.id));
  let savedNote = "";
  const submit = context.action(async (author) => {
    const text = note.value.trim();
    // The note goes first, because a runner claims the task as soon as it is ready.
    if (text && text !== savedNote) await context.swarm.post(`/tasks/${run.task_id}/notes`, {agent_id: author, text});
    savedNote = text;
    await context.swarm.post(`/tasks/${run.task_id}/requeue`, {agent_id: author});
    dialog.close();
  });
  const body = [
    h("p", {}, h("strong", {}, runTitle(run))),
    field("Note for the next agent", note, "optional"),
    muted("If no runner is active, start ", h("code", {}, "moai-flow run"), " again."),
  ];
  const dialog = openDialog("Retry this task", body, {confirm: h("button", {class: "primary"}, "Retry task"), submit});
  note.focus();
}

/**
 * @param {Run} run
 * @param {Task | null} task
 * @param {Context} context
 */
export function runActions(run, task, context) {
  if (isActive(run)) return button("Stop…", () => confirmStop(run, context));
  const canRetry = task?.state === "dead" || task?.state === "cancelled";
  return canRetry && button("Retry with a note…", () => openRetry(run, context), {class: "primary"});
}
