// The filter form and the "Load older" button of the views that read the log.
import {button, field, muted} from "./components.js";
import {h} from "./dom.js";
import {link, withFilters} from "./links.js";

/** @type {Record<string, {label: string, placeholder?: string, isTime?: boolean}>} */
const filterFields = {
  agent: {label: "Agent", placeholder: "Name"},
  task: {label: "Task", placeholder: "Number or name"},
  key: {label: "Key", placeholder: "State key"},
  from: {label: "From", isTime: true},
  until: {label: "Until", isTime: true},
};

/**
 * Converts a time to the format of a datetime-local input.
 * @param {string} instant
 */
function localTime(instant) {
  const date = new Date(instant);
  if (Number.isNaN(date.getTime())) return "";
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/**
 * Returns the feed for the filters in the URL.
 * @param {Context} context
 * @param {Json} [fixed] filters that the view always applies
 */
export async function loadFeed({query, swarm, log, memo}, fixed = {}) {
  const filter = Object.fromEntries([...query].filter(([name, value]) => value && Object.hasOwn(filterFields, name)));
  if (filter.task) {
    // Live entries name a task by its id only. If the lookup fails, the log route reports why.
    const reference = filter.task.replace(/^#/, "");
    filter.task = (await memo("filter task", () => swarm.task(reference).catch(() => null)))?.id ?? reference;
  }
  return log.feed({...filter, ...fixed});
}

/**
 * @param {Context} context
 * @param {string[]} names the filters to offer
 */
function createFilterForm({query}, names) {
  const inputs = names.map((name, index) => {
    const {placeholder, isTime} = filterFields[name];
    const value = isTime ? localTime(query.get(name) ?? "") : query.get(name);
    return h("input", {name, value, placeholder, type: isTime && "datetime-local", "data-shortcut": !index && "f"});
  });
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const values = inputs.map(({name, value}) => {
      return [name, value && filterFields[name].isTime ? new Date(value).toISOString() : value.trim()];
    });
    location.hash = withFilters(location.hash, Object.fromEntries(values));
  };
  const fields = inputs.map((input) => field(filterFields[input.name].label, input));
  const clear = query.toString() && link(withFilters(location.hash, {}), "Clear filters");
  return h(
      "form", {class: "toolbar log-filters", "data-persistent": true, submit}, fields, h("button", {}, "Apply"), clear);
}

/**
 * @param {Context} context
 * @param {string[]} names the filters to offer
 */
export function filterForm(context, names) {
  return context.isAdmin && context.memo("log filters", () => createFilterForm(context, names));
}

/**
 * Shows the state of a feed below its entries.
 * @param {import("./log.js").Feed} feed
 * @param {Context} context
 * @param {Child} empty what to show if the history has no matching entry
 */
export function feedFooter(feed, context, empty) {
  if (!context.isAdmin) return muted("History requires the admin role. Other roles see only live state changes.");
  const error = feed.error && h("p", {class: "error"}, feed.error);
  if (feed.next === "head") return error || muted("Loading…");
  if (!feed.next) return feed.entries.length ? h("p", {class: "feed-footer muted"}, "No older entries") : empty;
  const load = () => {
    void feed.loadOlder();
    context.redraw();
  };
  const more = button(feed.isLoading ? "Loading…" : "Load older", load, {"data-focus": "load older"});
  return h("div", {class: "feed-footer"}, error, more);
}
