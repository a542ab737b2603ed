// The filter bar of the task list, the board and the graph.
import {button, options} from "./components.js";
import {fill, h} from "./dom.js";
import {withFilters} from "./links.js";
import {priorityChoices, shownState, stateLabels, taskName} from "./task-labels.js";

/**
 * The agent that holds, completed or is assigned a task, or else the agent that last failed it.
 * @param {Task} task
 * @returns {string | undefined}
 */
export function taskAgent(task) {
  const lastFailure = task.state === "dead" ? task.failures.at(-1) : undefined;
  return task.lease?.agent_id ?? task.completed_by ?? task.assigned_to ?? lastFailure?.agent_id;
}

/**
 * @param {Task} task
 * @param {URLSearchParams} query
 */
export function matchesTask(task, query) {
  const values = {state: shownState(task), agent: taskAgent(task), plan: task.plan, priority: task.priority};
  if (Object.entries(values).some(([name, value]) => query.get(name) && query.get(name) !== value)) return false;
  const words = query.get("q")?.toLowerCase().split(/\s+/);
  if (!words) return true;
  const description = typeof task.payload === "string" ? task.payload : JSON.stringify(task.payload);
  const text =
      [taskName(task), task.name, description, task.files, task.failures.at(-1)?.reason].join(" ").toLowerCase();
  return words.every((word) => text.includes(word));
}

/** The bar stays in the document while the tasks below it are redrawn. */
export class TaskFilters {
  /** @param {Context} context */
  constructor(context) {
    this.context = context;
    const value = context.query.get("q");
    const attributes = {type: "search", name: "q", value, placeholder: "Filter tasks", "aria-label": "Filter tasks"};
    this.text = h("input", {...attributes, "data-shortcut": "f", autocomplete: "off", input: () => this.apply()});
    this.selects = ["state", "agent", "plan", "priority"].map((name) => {
      return h("select", {name, "aria-label": `Filter by ${name}`, change: () => this.apply()});
    });
    this.clearButton = button("Clear filters", () => this.clear(), {class: "plain"});
    this.element = h("div", {class: "toolbar", "data-persistent": true}, this.text, this.selects, this.clearButton);
  }

  apply() {
    const values = Object.fromEntries([this.text, ...this.selects].map(({name, value}) => [name, value.trim()]));
    const hash = withFilters(location.hash, values);
    history.replaceState(history.state, "", hash);
    this.context.query = new URLSearchParams(hash.split("?")[1]);
    this.context.redraw();
    this.context.refresh();
  }

  clear() {
    for (const control of [this.text, ...this.selects]) control.value = "";
    this.apply();
    this.text.focus();
  }

  /**
   * Updates the choices, and returns the bar.
   * @param {string[]} agents
   * @param {string[]} plans
   */
  render(agents, plans) {
    const {query} = this.context;
    /** @type {(names: string[], selected: string | null) => string[][]} */
    const named =
        (names, selected) => [...new Set([...names, selected ?? ""])].filter(Boolean).sort().map((n) => [n, n]);
    /** @type {Record<string, string[][]>} */
    const choices = {
      state: [["", "All states"], ...Object.entries(stateLabels)],
      agent: [["", "All agents"], ...named(agents, query.get("agent"))],
      plan: [["", "All plans"], ...named(plans, query.get("plan"))],
      priority: [["", "All priorities"], ...priorityChoices],
    };
    for (const select of this.selects) {
      const signature = JSON.stringify(choices[select.name]);
      select.classList.toggle("active", query.has(select.name));
      if (select.dataset.choices === signature || select === document.activeElement) continue;
      select.dataset.choices = signature;
      fill(select, options(choices[select.name], query.get(select.name) ?? ""));
    }
    this.clearButton.hidden = !query.toString();
    return this.element;
  }
}
