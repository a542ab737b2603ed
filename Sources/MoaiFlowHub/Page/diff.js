// Shows the difference between two JSON values, with one row per changed field or element.
import {textChange} from "./document-patch.js";
import {h} from "./dom.js";
import {inline} from "./format.js";
import {isText} from "./value-display.js";

const rowLimit = 100;

/** @typedef {{path: string[], before?: any, after?: any}} Change an absent side is undefined */

/** @param {any} value */
function isObject(value) {
  // Numbers that were parsed as raw JSON are objects without a prototype.
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

/**
 * @param {any[]} list
 * @param {any[]} other
 */
function without(list, other) {
  const excluded = new Set(other.map((element) => JSON.stringify(element)));
  return list.filter((element) => !excluded.has(JSON.stringify(element)));
}

/**
 * @param {any} before
 * @param {any} after
 * @param {string[]} path
 * @returns {Change[]}
 */
function changes(before, after, path) {
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  let parts = /** @type {Change[]} */ ([]);
  if ([before, after].every((side) => side === undefined || isObject(side))) {
    const [left, right] = [before, after].map((side) => new Map(Object.entries(side ?? {})));
    const names = [...new Set([...left.keys(), ...right.keys()])].sort();
    parts = names.flatMap((name) => changes(left.get(name), right.get(name), [...path, name]));
  } else if (Array.isArray(before) && Array.isArray(after)) {
    const removed = without(before, after).map((element) => ({path, before: element}));
    parts = [...removed, ...without(after, before).map((element) => ({path, after: element}))];
  }
  // Some differences have no parts, such as a new order of the same elements.
  return parts.length ? parts : [{path, before, after}];
}

/**
 * Returns null if the values are equal.
 * @param {any} before undefined if there was no value
 * @param {any} after undefined if there is no value
 */
export function diff(before, after) {
  const all = changes(before, after, []);
  const lines = all.slice(0, rowLimit).map((change) => {
    const name = change.path.length > 0 && h("span", {class: "path"}, inline(change.path.join(".")), ": ");
    const sides = [change.before, change.after];
    if (sides.some(isText) && sides.every((side) => side === undefined || typeof side === "string")) {
      return h("li", {}, name, textChange(change.before, change.after));
    }
    const removed = change.before !== undefined && h("del", {}, inline(JSON.stringify(change.before), 300));
    const added = change.after !== undefined && h("ins", {}, inline(JSON.stringify(change.after), 300));
    return h("li", {}, name, removed, removed && added && " → ", added, !added && " (removed)", !removed && " (added)");
  });
  const more = all.length > rowLimit && h("li", {}, `and ${all.length - rowLimit} more changes`);
  return lines.length ? h("ul", {class: "diff"}, lines, more) : null;
}
