// The State view: the shared keys and their values.
import {agentChip, emptyState, table, viewHeader} from "./components.js";
import {h} from "./dom.js";
import {capitalize, inline, relativeTime} from "./format.js";
import {keyLink, link, url} from "./links.js";
import {isLarge} from "./value-display.js";

const pageSize = 200;

/** @param {string} prefix */
function prefixForm(prefix) {
  const attributes = {type: "search", placeholder: "Key prefix", "aria-label": "Key prefix", "data-shortcut": "f"};
  const input = h("input", {...attributes, value: prefix});
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    location.hash = url("state", "list", input.value);
  };
  return h("form", {class: "toolbar", "data-persistent": true, submit}, input, h("button", {}, "Filter"));
}

/**
 * A page with large values is loaded again only if one of its keys has changed.
 * @param {Context} context
 */
async function loadKeys({swarm, parts, memo}) {
  const query = {limit: pageSize, prefix: parts[1] || undefined, after: parts[2]};
  const last = memo("keys", () => /** @type {Json} */ ({}));
  if (last.page && versionOf(await swarm.get("/state", query)) === versionOf(last.page)) return last.page;
  const page = await swarm.get("/state", {...query, include: "value"});
  last.page = isLarge(page) ? page : null;
  return page;
}

/** @param {{keys: Json[], next: string | null}} page */
function versionOf({keys, next}) {
  return JSON.stringify([next, keys.map((key) => [key.state_key, key.revision, key.timestamp])]);
}

/** @type {View} */
export const stateView = {
  title: "State",
  load: loadKeys,
  /** @param {{keys: Json[], next: string | null}} page */
  draw({keys, next}, {parts, memo}) {
    const prefix = parts[1] ?? "";
    const cells = keys.map((key) => {
      const value = h("code", {}, inline(key.value, 110));
      const type = h("span", {class: "tag"}, capitalize(key.crdt_type));
      return [keyLink(key.state_key), value, type, agentChip(key.agent_id), relativeTime(key.timestamp)];
    });
    const empty = emptyState("state", "No keys found", !prefix && "Values that agents share appear here.");
    return [
      viewHeader("State"),
      memo("prefix", () => prefixForm(prefix)),
      cells.length ? table(["Key", "Value", "Type", "Written by", "Updated"], cells) : empty,
      next && h("p", {class: "feed-footer"}, link(url("state", "list", prefix, next), "Next page")),
    ];
  },
};
