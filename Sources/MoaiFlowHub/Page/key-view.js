// One state key: its value, who wrote which part, and its earlier versions.
import {combinedParts} from "./combined.js";
import {avatar, breadcrumb, button, grow, muted, rows, section, viewHeader} from "./components.js";
import {diff} from "./diff.js";
import {documentPatch} from "./document-patch.js";
import {fill, h} from "./dom.js";
import {capitalize, errorText, firstField, inline, operations, time} from "./format.js";
import {keptWritesSection, loadKeptWrites} from "./kept-writes.js";
import {keyAuthors} from "./key-authors.js";
import {agentLink, url} from "./links.js";
import {discardInput} from "./preserve.js";
import {revertButton} from "./rewind.js";
import {valueBlock} from "./value-display.js";
import {valueEditor} from "./value-editor.js";

const pageSize = 200;

/** @param {string} key */
function keyPath(key) { return `/state/${encodeURIComponent(key)}`; }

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
      fill(output, caption, value === undefined ? muted("Deleted") : valueBlock(value), comparison);
    } catch (error) { fill(output, h("p", {class: "error"}, errorText(error))); }
    isLoading = false;
    if (slider.value !== position) void show();
  };
  slider.addEventListener("input", show);
  const control = h("label", {class: "slider"}, hasOlder ? `${last} writes ago` : "First", slider, "Now");
  return section("Earlier versions", h("div", {class: "panel card"}, control, output));
}

/** @param {Json} change */
function describeChange({deleted, delta, patch}) {
  if (deleted) return " deleted the key";
  if (patch?.length) return [" edited the value", documentPatch(patch, 4)];
  return [
    ": ",
    delta?.ops ? operations(delta.ops) : h("code", {}, inline(firstField({delta, ...delta}, "replace", "delta"), 140))
  ];
}

/**
 * @param {Json[]} changes
 * @param {Context} context
 */
function historySection(changes, context) {
  const items = changes.map((change) => {
    // A change is drawn once, which saves comparing its words again and keeps its patch expanded.
    const text = context.memo(`change ${change.revision} ${change.timestamp}`, () => {
      return grow(agentLink(change.agent_id), describeChange(change), combinedParts(change.combined));
    });
    return [avatar(change.agent_id), text, revertButton(change, context), time(change.timestamp)];
  });
  return section("History", rows(items));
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
    const history = await swarm.find("unknown_key", `${keyPath(key)}/history`, {limit: pageSize, before, as: "patch"});
    changes.push(...(history?.changes ?? []));
    before = history?.next ?? null;
  }
  return {changes, hasOlder: before !== null};
}

/**
 * Loads the explanation and the changes. Those of a document can have megabytes, so they are reused until it changes.
 * @param {Context} context
 * @param {string} key
 * @param {Json | null} reading
 * @param {number} pages
 */
async function loadPast(context, key, reading, pages) {
  const last = context.memo("past", () => /** @type {Json} */ ({}));
  const version = reading?.base && `${reading.base} ${pages}`;
  if (version && version === last.version) return last.past;
  const [explanation, history] = await Promise.all([
    context.swarm.find("unknown_key", `${keyPath(key)}/explain`),
    loadChanges(context, key, pages),
  ]);
  const past = {explanation, ...history};
  if (history.changes.some(({patch}) => patch)) Object.assign(last, {version, past});
  return past;
}

/**
 * The value and its editor. A large editor is slow to lay out, so the card is reused while both show this reading.
 * @param {string} key
 * @param {Json | null} reading
 * @param {Context} context
 */
function valueCard(key, reading, context) {
  if (!reading) return h("div", {class: "panel card"}, muted("This key does not exist."));
  const last = context.memo("value card", () => /** @type {Json} */ ({}));
  const bases = [last.base, last.card?.querySelector("textarea")?.dataset.base];
  if (reading.base && bases.every((base) => base === reading.base)) return last.card;
  const caption = muted(
      `${capitalize(reading.crdt_type)}, revision ${reading.revision}, written by `, agentLink(reading.agent_id),
      " at ", time(reading.timestamp));
  const editor = context.canWrite && valueEditor(keyPath(key), reading, context);
  last.base = reading.base;
  last.card = h("div", {class: "panel card"}, caption, valueBlock(reading.value), editor);
  return last.card;
}

/** @type {View} */
export const keyView = {
  title: "State",
  async load(context) {
    const {swarm, parts: [, key], memo} = context;
    const paging = memo("paging", () => ({pages: 1}));
    const [reading, kept] = await Promise.all([swarm.find("unknown_key", keyPath(key)), loadKeptWrites(context, key)]);
    return {key, reading, kept, paging, ...await loadPast(context, key, reading, paging.pages)};
  },
  draw(data, context) {
    const {key, reading, paging} = data;
    /** @type {Json[]} */
    const changes = data.changes;
    const loadOlder = () => {
      paging.pages += 1;
      // A moved slider pauses the view, which would hide the older changes.
      for (const slider of document.querySelectorAll(".slider")) discardInput(slider);
      context.refresh();
    };
    return [
      breadcrumb(url("state"), "State", "Key"),
      viewHeader(inline(key, 300)),
      valueCard(key, reading, context),
      keptWritesSection(data.kept, context),
      keyAuthors(data.explanation),
      changes.length > 1 && versionSlider(data, context),
      changes.length > 0 && historySection(changes, context),
      data.hasOlder && h("div", {class: "feed-footer"}, button("Load older", loadOlder)),
    ];
  },
};
