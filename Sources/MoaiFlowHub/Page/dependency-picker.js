// The field of the task form that selects dependencies.
import {showError} from "./banner.js";
import {field, iconButton} from "./components.js";
import {fill, h, visible} from "./dom.js";
import {errorText, inline, truncate} from "./format.js";
import {taskName} from "./task-labels.js";

export class DependencyPicker {
  /**
   * @param {Context} context
   * @param {Task} [task] the task that is being edited
   */
  constructor(context, task) {
    this.swarm = context.swarm;
    this.ownId = task?.id;
    /** @type {Map<string, string>} the name of each selected task, by id */
    this.selected = new Map();
    for (const id of task?.depends_on ?? []) this.selected.set(id, id);
    /** @type {Map<string, Json>} by the text of the suggestion */
    this.suggestions = new Map();
    this.list = h("datalist", {id: "open-tasks"});
    this.chips = h("div", {class: "chips"});
    this.input =
        h("input", {name: "dependency", list: "open-tasks", placeholder: "Task number or name", autocomplete: "off"});
    const add = () => this.addTyped().catch((error) => showError("action", errorText(error)));
    this.input.addEventListener("input", (event) => {
      const isTyping = event instanceof InputEvent && event.inputType === "insertText";
      if (!isTyping && this.suggestions.has(this.input.value)) void add();
    });
    this.input.addEventListener("keydown", (event) => {
      if (event.key !== "Enter" || event.ctrlKey || event.metaKey || !this.input.value) return;
      event.preventDefault();
      void add();
    });
    this.element = h("div", {}, field("Depends on", this.input, "Press Enter to add a task."), this.chips, this.list);
    this.drawChips();
  }

  ids() { return [...this.selected.keys()]; }

  async loadSuggestions() {
    const selected = Promise.all(this.ids().slice(0, 50).map((id) => this.swarm.task(id)));
    const open = ["leased", "ready", "waiting", "blocked", "dead"].map(
        (state) => this.swarm.list("/tasks", "tasks", {state}, 100));
    const [dependencies, lists] = await Promise.all([selected, Promise.all(open)]);
    for (const task of dependencies) {
      if (task && this.selected.has(task.id)) this.selected.set(task.id, taskName(task));
    }
    const others = lists.flat().filter(({id}) => id !== this.ownId);
    this.suggestions = new Map(others.map((task) => [visible(truncate(taskName(task), 80)), task]));
    fill(this.list, [...this.suggestions.keys()].map((value) => h("option", {value})));
    this.drawChips();
  }

  /** Adds the tasks that are named in the input. Throws if one of them does not exist. */
  async addTyped() {
    const typed = this.input.value;
    const suggestion = this.suggestions.get(typed);
    if (suggestion) this.selected.set(suggestion.id, taskName(suggestion));
    const references = suggestion ? [] : typed.split(",").map((part) => part.trim().replace(/^#/, ""));
    for (const reference of references.filter(Boolean)) {
      const task = await this.swarm.task(reference);
      if (!task) throw new Error(`There is no task “${reference}”. Enter a task's number or name.`);
      this.selected.set(task.id, taskName(task));
    }
    if (this.input.value === typed) this.input.value = "";
    showError("action", "");
    this.drawChips();
  }

  drawChips() {
    const chips = [...this.selected].map(([id, name]) => {
      const remove = () => {
        this.selected.delete(id);
        this.drawChips();
        this.input.focus();
      };
      return h("span", {class: "tag"}, inline(name, 50), iconButton("close", visible(`Remove ${name}`), remove));
    });
    fill(this.chips, chips);
  }
}
