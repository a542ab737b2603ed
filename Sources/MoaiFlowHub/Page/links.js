// Builds and parses the dashboard's URLs, which have the form `#/view/part?filter=value`.
import {h} from "./dom.js";
import {inline} from "./format.js";

/** @param {string} part */
function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch { return part; }
}

export function currentRoute() {
  const [path, ...query] = location.hash.replace(/^#\/?/, "").split("?");
  const [name, ...parts] = path.split("/").map(decode);
  return {name, parts, query: new URLSearchParams(query.join("?"))};
}

/** @param {...string} parts the view's name, then what it shows */
export function url(...parts) { return "#/" + parts.map(encodeURIComponent).join("/"); }

/**
 * Replaces the filters of a URL. Empty filters are left out.
 * @param {string} base
 * @param {Record<string, string>} filters
 */
export function withFilters(base, filters) {
  const query = new URLSearchParams(Object.entries(filters).filter(([, value]) => value)).toString();
  return base.split("?")[0] + (query ? `?${query}` : "");
}

/**
 * @param {string} href
 * @param {...Child} children
 */
export function link(href, ...children) { return h("a", {href}, children); }

/** @param {string} name */
export function agentLink(name) { return h("a", {href: url("agents", name), class: "agent"}, inline(name, 40)); }

/** @param {string} key */
export function keyLink(key, limit = 160) {
  return h("a", {href: url("state", "key", key), class: "key"}, inline(key, limit));
}
