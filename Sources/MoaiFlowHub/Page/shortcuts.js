// Keyboard shortcuts, and the dialog that lists them.
import {section} from "./components.js";
import {isDialogOpen, openDialog} from "./dialog.js";
import {byId, h} from "./dom.js";
import {url} from "./links.js";
import {destinations} from "./navigation.js";
import {openTaskForm} from "./task-form.js";

/** Speech input and screen readers can trigger single-key shortcuts by accident, so users can turn them off. */
const disabledKey = "moai-shortcuts-off";

/** @param {Context} context */
function jumps(context) {
  const views = destinations(context).map(({name, label, key}) => ({key, label, href: url(name)}));
  const board = {key: "b", label: "Task board", href: url("tasks", "board")};
  return [...views, board, {key: "d", label: "Dependency graph", href: url("tasks", "graph")}];
}

/**
 * @param {string} title
 * @param {string[][]} shortcuts pairs of space-separated keys and their effect
 */
function group(title, shortcuts) {
  const items = shortcuts.map(([keys, effect]) => {
    return h("li", {}, effect, h("span", {}, keys.split(" ").map((key) => h("kbd", {}, key))));
  });
  return section(title, h("ul", {}, items));
}

/** @param {Context} context */
export function showShortcuts(context) {
  const general = [["/", "Search"], ["j k", "Next or previous item"], ["f", "Filter"], ["?", "Show this help"]];
  const editing = [["c", "New task"], ["e", "Edit task"], ["n", "Add a note"], ["Ctrl Enter", "Submit a form"]];
  const graph = [["← ↑ ↓ →", "Pan"], ["+ −", "Zoom"], ["0", "Fit to view"]];
  const left =
      h("div", {}, group("General", context.canWrite ? [...general, ...editing] : general), group("Graph", graph));
  const right = group("Go to", jumps(context).map(({key, label}) => [`g ${key}`, label]));
  const change = () => localStorage.setItem(disabledKey, toggle.checked ? "" : "true");
  const toggle = h("input", {type: "checkbox", checked: !localStorage.getItem(disabledKey), change});
  const body = [h("div", {class: "shortcuts"}, left, right), h("label", {}, toggle, " Enable single-key shortcuts")];
  openDialog("Keyboard shortcuts", body, {dismiss: "Close", isWide: true});
}

/**
 * Moves the focus to the first link of the next or previous item.
 * @param {number} step
 */
function moveFocus(step) {
  const items =
      [...byId("main").querySelectorAll(".rows > li, article, tbody tr")].filter((one) => one.querySelector("a"));
  const current = items.findIndex((item) => item.contains(document.activeElement));
  items[Math.max(0, current + step)]?.querySelector("a")?.focus();
}

/**
 * Returns whether the key is a shortcut.
 * @param {string} key
 * @param {Context} context
 */
function run(key, context) {
  const target = document.querySelector(`[data-shortcut="${CSS.escape(key)}"]`);
  if (target instanceof HTMLElement) {
    target.focus();
    target.click();
  } else if (key === "c" && context.canWrite) {
    openTaskForm(context);
  } else if (key === "j" || key === "k") {
    moveFocus(key === "j" ? 1 : -1);
  } else if (key === "?") {
    showShortcuts(context);
  } else {
    return false;
  }
  return true;
}

/** @param {Context} context */
export function installShortcuts(context) {
  let prefixUntil = 0;
  document.addEventListener("keydown", (event) => {
    const control =
        event.target instanceof HTMLElement && event.target.matches("input, textarea, select") && event.target;
    if (control && event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      control.closest("form")?.requestSubmit();
    }
    if (isDialogOpen() || event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
    if (control && event.key === "Escape") control.blur();
    if (control || localStorage.getItem(disabledKey)) return;
    const hasPrefix = event.timeStamp < prefixUntil;
    prefixUntil = event.key === "g" ? event.timeStamp + 2000 : 0;
    const jump = hasPrefix && jumps(context).find(({key}) => key === event.key);
    if (jump) location.hash = jump.href;
    if (jump || run(event.key, context)) event.preventDefault();
  });
}
