// Layout pieces that several views share.
import {h} from "./dom.js";
import {icon} from "./icons.js";
import {agentLink, link} from "./links.js";

/**
 * @param {Child} title
 * @param {...Child} actions
 */
export function viewHeader(title, ...actions) {
  return h("div", {class: "view-header"}, h("h1", {}, title), h("div", {class: "actions"}, actions));
}

/**
 * @param {string} href the parent view
 * @param {string} parent
 * @param {Child} current
 */
export function breadcrumb(href, parent, current) {
  return h("p", {class: "breadcrumb"}, link(href, parent), " / ", current);
}

/** @param {number} number */
export function count(number) { return h("span", {class: "count"}, number.toLocaleString("en")); }

/**
 * @param {Child} title
 * @param {...Child} children
 */
export function section(title, ...children) { return h("section", {}, h("h2", {}, title), children); }

/**
 * @param {string} tone a task state, or good, warning, danger, info or neutral
 * @param {...Child} children
 */
export function badge(tone, ...children) { return h("span", {class: `badge tone-${tone}`}, children); }

/** @param {...Child} children */
export function muted(...children) { return h("p", {class: "muted"}, children); }

/**
 * @param {string} iconName
 * @param {string} title
 * @param {...Child} hint
 */
export function emptyState(iconName, title, ...hint) {
  return h("div", {class: "empty"}, icon(iconName), h("strong", {}, title), hint.length > 0 && muted(hint));
}

/**
 * @param {string} label
 * @param {(event: Event) => void} click
 * @param {Json} [attributes]
 */
export function button(label, click, attributes = {}) {
  return h("button", {type: "button", click, ...attributes}, label);
}

/**
 * @param {string} iconName
 * @param {string} label
 * @param {(event: Event) => void} click
 */
export function iconButton(iconName, label, click) {
  return h("button", {type: "button", class: "icon-button", "aria-label": label, title: label, click}, icon(iconName));
}

/**
 * @param {string[][]} choices pairs of a value and its label
 * @param {string} [selected]
 */
export function options(choices, selected) {
  return choices.map(([value, label]) => h("option", {value, selected: value === selected}, label));
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [hint]
 */
export function field(label, control, hint) {
  return h("label", {class: "field"}, h("span", {}, label, hint && h("small", {}, " ", hint)), control);
}

/**
 * A list in a panel, with one row per item.
 * @param {Child[]} items
 */
export function rows(items) { return h("ul", {class: "panel rows"}, items.map((item) => h("li", {}, item))); }

/** The number of rows to show at first, and to add with each click. */
const pageSize = 25;

/**
 * A list that shows its first items, and more on request.
 * @template T
 * @param {string} name
 * @param {T[]} items
 * @param {(item: T) => Child} row
 * @param {Context} context
 */
export function pagedRows(name, items, row, {memo, redraw}) {
  const shown = memo(`shown ${name}`, () => ({count: pageSize}));
  const showMore = () => {
    shown.count += pageSize;
    redraw();
  };
  const more = items.length > shown.count && h("p", {class: "feed-footer"}, button(`Show more ${name}`, showMore));
  return [rows(items.slice(0, shown.count).map(row)), more];
}

/**
 * Fills a list with its first items, and adds more on request. Unlike `pagedRows`, it does not draw the view again.
 * @template T
 * @param {HTMLElement} list
 * @param {T[]} items
 * @param {(item: T, index: number) => Node} row
 * @param {number} first
 */
export function growingList(list, items, row, first) {
  const show = (/** @type {number} */ amount) => {
    const start = list.childElementCount;
    list.append(...items.slice(start, start + amount).map((item, offset) => row(item, start + offset)));
    const rest = items.length - list.childElementCount;
    more.textContent = `Show more (${rest.toLocaleString("en")} left)`;
    if (!rest) more.remove();
  };
  const more = button("", () => show(4 * pageSize), {class: "link"});
  show(first);
  return [list, items.length > first && more];
}

/**
 * The part of a row that takes the remaining width.
 * @param {...Child} children
 */
export function grow(...children) { return h("div", {class: "grow"}, children); }

/**
 * Like `grow`, for running text in which links must stand out.
 * @param {...Child} children
 */
export function sentence(...children) { return h("div", {class: "grow sentence"}, children); }

/**
 * @param {string[]} headings
 * @param {Child[][]} cells
 */
export function table(headings, cells) {
  const head = h("tr", {}, headings.map((heading) => h("th", {scope: "col"}, heading)));
  /** @type {(cell: Child, index: number) => Node} narrow screens show the heading beside each cell */
  const labelledCell = (cell, index) => h("td", {"data-heading": headings[index]}, h("div", {}, cell));
  const body = cells.map((row) => h("tr", {}, row.map(labelledCell)));
  return h("div", {class: "panel scroll"}, h("table", {}, h("thead", {}, head), h("tbody", {}, body)));
}

/**
 * Names with their values. A name without a value is left out.
 * @param {Child[][]} pairs
 */
export function properties(pairs) {
  const present = pairs.filter(([, value]) => value || value === 0);
  const items = present.map(([name, value]) => [h("dt", {}, name), h("dd", {}, value)]);
  return h("dl", {class: "panel properties"}, items);
}

/**
 * A horizontal bar with colored segments. It is decorative, so show the numbers next to it.
 * @param {[string, number][]} segments pairs of a tone and an amount
 * @param {number} total
 */
export function progressBar(segments, total) {
  const parts = segments.filter(([, amount]) => amount > 0).map(([tone, amount]) => {
    const part = h("span", {class: `tone-${tone}`});
    part.style.width = `${100 * amount / total}%`;
    return part;
  });
  return h("div", {class: "progress", "aria-hidden": "true"}, parts);
}

/**
 * An agent's initials, such as "C2" for codex-2, in a color that depends on its name.
 * @param {string} name
 */
export function avatar(name) {
  const hash = [...name].reduce((sum, character) => (sum * 31 + character.charCodeAt(0)) % 9973, 0);
  const initials = name.split(/[-_.]/, 2).map((word) => word.charAt(0)).join("");
  const element = h("span", {class: "avatar", "data-initials": initials, "aria-hidden": "true"});
  element.style.setProperty("--hue", String(hash * 47 % 360));
  return element;
}

/** @param {string} name */
export function agentChip(name) { return h("span", {class: "agent-chip"}, avatar(name), agentLink(name)); }
