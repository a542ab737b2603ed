// One state key: its value, who wrote which part, and its earlier versions.
import {avatar, breadcrumb, button, grow, muted, rows, section, table, viewHeader} from "./components.js";
import {diff} from "./diff.js";
import {fill, h} from "./dom.js";
import {block, capitalize, errorText, firstField, inline, operations, time} from "./format.js";
import {agentLink, url} from "./links.js";
import {discardInput} from "./preserve.js";
import {revertButton} from "./rewind.js";
import {valueEditor} from "./value-editor.js";

const pageSize = 200;

/**
 * Why a value lost against another.
 * @type {Record<string, string>}
 */
const lossReasons = {
  earlier_time: "lost to a later concurrent write",
  smaller_name: "lost a tie, decided by agent name",
  smaller_value: "lost a tie, decided by value",
  overwritten: "overwritten",
  removed: "removed",
  rewound: "reverted"
};

/** @param {string} key */
function keyPath(key) { return `/state/${encodeURIComponent(key)}`; }

/** @param {Json[]} parts */
function authorship(parts) {
  const cells = parts.slice(0, 200).map((part) => {
    const {shown} = part;
    /** @type {Json[]} */
    const lost = part.lost ?? [];
    const losses = lost.slice(0, 3).map(({value, agent_id: agent, rule}) => {
      return h("div", {}, h("del", {}, inline(value, 60)), " by ", agentLink(agent), ` (${lossReasons[rule] ?? rule})`);
    });
    const name = inline(firstField({whole: "Whole value", ...part}, "field", "element", "agent_id", "whole"), 60);
    const value = shown && h("code", {}, inline(firstField(shown, "value", "share"), 100));
    return [name, value, shown && [agentLink(shown.agent_id), " ", time(shown.timestamp)], losses];
  });
  return cells.length > 0 &&
      section("Who wrote which part", table(["Part", "Value", "Written by", "Replaced values"], cells));
}

/**
 * A slider that shows the value after each change, and how it differs from the current value.
 * @param {{key: string, reading: Json | null, changes: Json[], hasOlder: boolean}} data
 * @param {Context} context
 */
function versionSlider({key, reading, changes, hasOlder}, context) {
  const last = changes.length - 1;
  const slider =
      h("input", {type: "range", min: 0, max: last, value: last, "aria-label": "Version", "data-focus": "version"});
  const output = h("div", {class: "stack", "aria-live": "polite"});
  let isLoading = false;
  const show = async () => {
    if (isLoading) return;
    isLoading = true;
    const position = slider.value;
    const {revision, agent_id: agent, timestamp} = changes[last - Number(position)];
    try {
      const value = (await context.swarm.find("unknown_key", keyPath(key), {at: revision}))?.value;
      const since = diff(value, reading?.value);
      const caption = muted(`Revision ${revision} by `, agentLink(agent), " at ", time(timestamp));
      const comparison = since ? [muted("Changes since then:"), since] : muted("Same as the current value");
      fill(output, caption, value === undefined ? muted("Deleted") : block(value), comparison);
    } catch (error) { fill(output, h("p", {class: "error"}, errorText(error))); }
    isLoading = false;
    if (slider.value !== position) void show();
  };
  slider.addEventListener("input", show);
  const control = h("label", {class: "slider"}, hasOlder ? `${last} writes ago` : "First", slider, "Now");
  return section("Earlier versions", h("div", {class: "panel card"}, control, output));
}

/** @param {Json} change */
function describeChange({deleted, delta}) {
  if (deleted) return " deleted the key";
  return [
    ": ",
    delta?.ops ? operations(delta.ops) : h("code", {}, inline(firstField({delta, ...delta}, "replace", "delta"), 140))
  ];
}

/**
 * @param {Context} context
 * @param {string} key
 * @param {number} pages
 */
async function loadChanges({swarm}, key, pages) {
  const changes = [];
  let before;
  for (let page = 0; page < pages && before !== null; page += 1) {
    /** @type {Json | null} */
    const history = await swarm.find("unknown_key", `${keyPath(key)}/history`, {limit: pageSize, before});
    changes.push(...(history?.changes ?? []));
    before = history?.next ?? null;
  }
  return {changes, hasOlder: before !== null};
}

/** @type {View} */
export const keyView = {
  title: "State",
  async load(context) {
    const {swarm, parts: [, key], memo} = context;
    const paging = memo("paging", () => ({pages: 1}));
    const [reading, explanation, history] = await Promise.all([
      swarm.find("unknown_key", keyPath(key)),
      swarm.find("unknown_key", `${keyPath(key)}/explain`),
      loadChanges(context, key, paging.pages),
    ]);
    return {key, reading, parts: explanation?.parts ?? [], paging, ...history};
  },
  draw(data, context) {
    const {key, reading, paging} = data;
    /** @type {Json[]} */
    const changes = data.changes;
    const items = changes.map((change) => {
      const text = grow(agentLink(change.agent_id), describeChange(change));
      return [avatar(change.agent_id), text, revertButton(change, context), time(change.timestamp)];
    });
    const loadOlder = () => {
      paging.pages += 1;
      // A moved slider pauses the view, which would hide the older changes.
      for (const slider of document.querySelectorAll(".slider")) discardInput(slider);
      context.refresh();
    };
    const value = reading && [
      muted(
          `${capitalize(reading.crdt_type)}, revision ${reading.revision}, written by `, agentLink(reading.agent_id),
          " at ", time(reading.timestamp)),
      block(reading.value),
      context.canWrite && valueEditor(keyPath(key), reading, context),
    ];
    return [
      breadcrumb(url("state"), "State", "Key"),
      viewHeader(inline(key, 300)),
      h("div", {class: "panel card"}, value ?? muted("This key does not exist.")),
      authorship(data.parts),
      changes.length > 1 && versionSlider(data, context),
      items.length > 0 && section("History", rows(items)),
      data.hasOlder && h("div", {class: "feed-footer"}, button("Load older", loadOlder)),
    ];
  },
};
