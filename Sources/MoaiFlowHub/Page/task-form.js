// The dialog that creates or edits a task.
import {Problem} from "./api.js";
import {button, field, muted, options} from "./components.js";
import {DependencyPicker} from "./dependency-picker.js";
import {openDialog} from "./dialog.js";
import {editableJson, fill, h} from "./dom.js";
import {errorText} from "./format.js";
import {markdown} from "./markdown.js";
import {priorityChoices} from "./task-labels.js";

/**
 * The form for a new task, if it was closed with Escape before it was submitted.
 * @type {TaskForm | null}
 */
let draft = null;

class TaskForm {
  /**
   * @param {Context} context
   * @param {Task} [task] the task to edit
   */
  constructor(context, task) {
    this.context = context;
    this.hasJsonPayload = task !== undefined && typeof task.payload !== "string";
    this.title = h("input", {name: "title", required: !task, value: task?.title, autocomplete: "off"});
    this.description = h("textarea", {name: "description", rows: 8, class: this.hasJsonPayload && "code"});
    this.description.value = this.hasJsonPayload ? editableJson(task?.payload) : task?.payload ?? "";
    this.priority = h("select", {name: "priority"}, options(priorityChoices, task?.priority ?? "medium"));
    this.assignee = h("input", {name: "assignee", value: task?.assigned_to, placeholder: "Any agent", list: "agents"});
    this.files = h("textarea", {name: "files", rows: 2, class: "code", placeholder: "src/api/**"});
    this.files.value = task?.files?.join("\n") ?? "";
    this.dependencies = new DependencyPicker(context, task);
    this.agents = h("datalist", {id: "agents"});
    this.initial = this.values();
    this.element = this.layOut();
  }

  layOut() {
    const {description, hasJsonPayload} = this;
    const preview = h("div", {class: "preview", hidden: true});
    const togglePreview = () => {
      description.hidden = preview.hidden;
      preview.hidden = !preview.hidden;
      toggle.textContent = preview.hidden ? "Preview" : "Write";
      fill(preview, description.value.trim() ? markdown(description.value) : muted("Nothing to preview"));
    };
    const toggle = button("Preview", togglePreview, {class: "plain"});
    const text = hasJsonPayload ? field("Payload", description, "JSON") : field("Description", description, "Markdown");
    const fields = [
      field("Title", this.title),
      h("div", {class: "description"}, text, !hasJsonPayload && toggle, preview),
      h("div", {class: "field-pair"}, field("Priority", this.priority), field("Assignee", this.assignee)),
      field("Files", this.files, "One path or pattern per line. They are reserved while the task is in progress."),
      this.dependencies.element,
    ];
    return h("div", {class: "stack"}, fields, this.agents);
  }

  async loadSuggestions() {
    /** @type {[Agent[], void]} */
    const [agents] =
        await Promise.all([this.context.swarm.list("/agents", "agents"), this.dependencies.loadSuggestions()]);
    const workers = agents.filter((agent) => !agent.capabilities.includes("person"));
    fill(this.agents, workers.map((agent) => h("option", {value: agent.agent_id})));
  }

  /**
   * The fields of the request, each as JSON text. A JSON payload is sent as typed, which preserves its numbers.
   * @returns {Record<string, string>}
   */
  values() {
    const title = this.title.value.trim();
    const description = this.description.value;
    return {
      title: JSON.stringify(title || null),
      payload: this.hasJsonPayload ? description : JSON.stringify(description),
      priority: JSON.stringify(this.priority.value),
      assigned_to: JSON.stringify(this.assignee.value.trim() || null),
      files: JSON.stringify(this.files.value.split("\n").map((line) => line.trim()).filter(Boolean)),
      depends_on: JSON.stringify(this.dependencies.ids()),
    };
  }

  /** Returns the fields that the user has changed, so that saving leaves all other fields as they are. */
  async changes() {
    await this.dependencies.addTyped();
    const values = this.values();
    try {
      JSON.parse(values.payload);
    } catch (error) { throw new Error(`The payload is not valid JSON: ${errorText(error)}`); }
    return Object.fromEntries(Object.entries(values).filter(([name, value]) => value !== this.initial[name]));
  }

  /**
   * @param {string} title
   * @param {string} confirmLabel
   * @param {(author: string) => Promise<void>} save
   */
  open(title, confirmLabel, save) {
    const submit = this.context.action(async (author) => {
      await save(author);
      dialog.close("saved");
    });
    const confirm = h("button", {class: "primary"}, confirmLabel);
    const dialog = openDialog(title, this.element, {confirm, submit, isWide: true});
    // The form works without suggestions.
    this.loadSuggestions().catch(() => {});
    return dialog;
  }
}

/** @param {Record<string, string>} fields values as JSON text */
function jsonObject(fields) {
  return `{${Object.entries(fields).map(([name, json]) => `"${name}": ${json}`).join(", ")}}`;
}

/**
 * @param {Context} context
 * @param {Task} task
 */
export function openTaskEditor(context, task) {
  const form = new TaskForm(context, task);
  let {revision} = task;
  form.open(task.number ? `Edit task #${task.number}` : "Edit task", "Save changes", async (author) => {
    const changes = await form.changes();
    if (!Object.keys(changes).length) return;
    const body = jsonObject({...changes, agent_id: JSON.stringify(author), if_revision: String(revision)});
    try {
      await context.swarm.send("PATCH", `/tasks/${task.id}`, body);
    } catch (error) {
      if (!(error instanceof Problem) || error.code !== "task_changed") throw error;
      revision = (await context.swarm.task(task.id))?.revision ?? revision;
      const advice = "Save again to overwrite the fields that you edited.";
      throw new Error(`This task changed while you were editing it, so nothing was saved. ${advice}`);
    }
  });
}

/** @param {Context} context */
export function openTaskForm(context) {
  const form = draft ?? new TaskForm(context);
  const dialog = form.open("New task", "Create task", async (author) => {
    const changes = await form.changes();
    if (!changes.title) throw new Error("Enter a title.");
    // Agents work from the payload, so a task without a description gets its title as the payload.
    await context.swarm.post(
        "/tasks", jsonObject({payload: changes.title, ...changes, agent_id: JSON.stringify(author)}));
  });
  dialog.addEventListener("close", () => draft = dialog.returnValue ? null : form);
}
