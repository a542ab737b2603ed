// Formats values, times and counts for display.
import {h, visible} from "./dom.js";

/** The characters that `inline` reads beyond its limit, for its tooltip and for whitespace that it collapses. */
const slack = 10_000;

/**
 * @param {string} text
 * @param {number} limit
 */
export function truncate(text, limit) {
  return text.length > limit ? text.slice(0, limit - 1).replace(/[\ud800-\udbff]$/, "") + "…" : text;
}

/**
 * Like `truncate`, but keeps the end.
 * @param {string} text
 * @param {number} limit
 */
export function ending(text, limit) {
  return text.length > limit ? "…" + text.slice(1 - limit).replace(/^[\udc00-\udfff]/, "") : text;
}

/**
 * Serializes a value that can have megabytes. Only the first `limit` characters of the result are exact.
 * @param {any} value
 * @param {number} limit
 * @returns {string}
 */
export function jsonStart(value, limit) {
  let room = limit;
  const shorten = (/** @type {string} */ _, /** @type {any} */ part) => {
    if (room < 0) return undefined;
    room -= typeof part === "string" ? part.length + 1 : 1;
    return typeof part === "string" || Array.isArray(part) ? part.slice(0, limit + 1) : part;
  };
  return JSON.stringify(value, shorten) ?? "";
}

/**
 * Shows a string or a JSON value on one line.
 * @param {any} value
 * @param {number} [limit]
 */
export function inline(value, limit = 160) {
  const text = typeof value === "string" ? value : jsonStart(value, limit + slack);
  // Cutting first keeps a list of large values fast.
  const line = text.slice(0, limit + slack).replace(/\s+/g, " ");
  const title = line.length > limit ? visible(line.slice(0, 2000)) : null;
  return h("span", {class: "isolate", title}, truncate(line, limit));
}

/**
 * Shows a string or a JSON value in full.
 * @param {any} value
 */
export function block(value) {
  if (typeof value === "string") return h("pre", {class: "text"}, value);
  return h("pre", {class: "code"}, JSON.stringify(value, null, 2) ?? "");
}

/**
 * Returns the first of these fields that the record has. Unlike `??`, it treats null as a value.
 * @param {Json} record
 * @param {...string} names
 */
export function firstField(record, ...names) { return record[names.find((name) => name in record) ?? ""]; }

/**
 * @param {Json} operation
 * @param {number} limit
 */
function describeOperation(operation, limit) {
  const value = jsonStart(firstField(operation, "value", "element", "by"), limit + slack);
  switch (operation.op) {
    case "put":
      return `${operation.field} = ${value}`;
    case "remove_field":
      return `remove ${operation.field}`;
    case "assign":
      return `= ${value}`;
    case "add":
      return `+ ${value}`;
    case "remove":
      return `− ${value}`;
    case "increment":
      return value.startsWith("-") ? `− ${value.slice(1)}` : `+ ${value}`;
    default:
      return JSON.stringify(operation);
  }
}

/**
 * Shows operations on a value, such as `timeout = 60, + 1`.
 * @param {Json[]} list
 * @param {number} [limit]
 */
export function operations(list, limit = 160) {
  return h("code", {}, inline(list.map((operation) => describeOperation(operation, limit)).join(", "), limit));
}

const clockTime = new Intl.DateTimeFormat(undefined, {timeStyle: "medium"});
const dayAndTime =
    new Intl.DateTimeFormat(undefined, {month: "short", day: "numeric", hour: "numeric", minute: "2-digit"});
const fullTime = new Intl.DateTimeFormat(undefined, {dateStyle: "medium", timeStyle: "medium"});

/**
 * Shows a time in the local time zone, with the date unless it is today.
 * @param {string | null | undefined} instant
 */
export function time(instant) {
  const date = new Date(instant ?? NaN);
  if (Number.isNaN(date.getTime())) return h("time");
  const format = date.toDateString() === new Date().toDateString() ? clockTime : dayAndTime;
  return h("time", {datetime: instant, title: fullTime.format(date)}, format.format(date));
}

/**
 * Shows a time relative to now, such as "5 min ago" or "in 2 h".
 * @param {string} instant
 */
export function relativeTime(instant) {
  const element = time(instant);
  const elapsed = Date.now() - Date.parse(instant);
  element.textContent = elapsed < 0 ? `in ${duration(-elapsed)}` : `${duration(elapsed)} ago`;
  if (Math.abs(elapsed) < 5000) element.textContent = "just now";
  return element;
}

/** @param {number} milliseconds */
export function duration(milliseconds) {
  const seconds = Math.round(milliseconds / 1000);
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

/**
 * @param {number} count
 * @param {string} noun in the singular
 */
export function plural(count, noun) { return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`; }

/** @param {string} text */
export function capitalize(text) { return text.charAt(0).toUpperCase() + text.slice(1); }

/**
 * Puts a separator between the items that are present.
 * @param {Child[]} items
 */
export function joined(items, separator = ", ") {
  return items.filter(Boolean).map((item, index) => [index ? separator : null, item]);
}

/** @param {unknown} error */
export function errorText(error) { return error instanceof Error ? error.message : String(error); }
