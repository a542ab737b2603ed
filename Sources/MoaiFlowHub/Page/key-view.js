// One state key: its value, who wrote which part, and its earlier versions.
import {combinedParts} from "./combined.js";
import {avatar, breadcrumb, button, grow, muted, rows, section, viewHeader} from "./components.js";
import {diff} from "./diff.js";
import {documentPatch, listPlaces, runChange} from "./document-patch.js";
import {fill, h} from "./dom.js";
import {capitalize, errorText, firstField, inline, operations, time} from "./format.js";
import {keptWritesSection, loadKeptWrites} from "./kept-writes.js";
import {authorsTitle, keyAuthors} from "./key-authors.js";
import {agentLink, url} from "./links.js";
import {discardInput} from "./preserve.js";
import {revertButton} from "./rewind.js";
import {SlowPart} from "./slow-part.js";
import {combineRuns, isLongRun, startRun} from "./text-runs.js";
import {isLarge, valueBlock} from "./value-display.js";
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
  const start =
      changes.some((change) => change.first_revision) ? `Revision ${changes[last].revision}` : `${last} writes ago`;
  const control = h("label", {class: "slider"}, hasOlder ? start : "First", slider, "Now");
  return section("Earlier versions", h("div", {class: "panel card"}, control, output));
}

/** @param {Json} change */
function describeChange(change) {
  const {deleted, delta, patch, textRun: run} = change;
  if (isLongRun(change)) {
    const revisions = ` (revisions ${run.firstRevision}–${run.lastRevision})`;
    return [" typed or streamed", run.path && [" into ", listPlaces([run])], revisions, runChange(run)];
  }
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
  // A change is drawn once, which saves comparing its words again and keeps its patch expanded.
  const drawn = context.memo("changes", () => /** @type {Map<string, Node>} */ (new Map()));
  const previous = new Map(drawn);
  drawn.clear();
  const items = changes.map((change) => {
    const name = `${change.textRun?.firstRevision} ${change.revision} ${change.timestamp}`;
    const text =
        previous.get(name) ?? grow(agentLink(change.agent_id), describeChange(change), combinedParts(change.combined));
    drawn.set(name, text);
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
    const history = await swarm.find("unknown_key", `${keyPath(key)}/history`, {limit: pageSize, before, as: "runs"});
    changes.push(...(history?.changes ?? []));
    before = history?.next ?? null;
  }
  for (const change of changes) change.textRun = change.combined ? null : startRun({...change, state_key: key});
  // The hub ends a run at the end of a page, and at each edit of another author.
  return {changes, rows: combineRuns(changes, () => [key]), pages, hasOlder: before !== null};
}

/**
 * The data that the view keeps between loads.
 * @param {Context} context
 */
function viewState({memo, refresh}) {
  return memo("key", () => {
    return {
      pages: 1,
      history: new SlowPart(refresh),
      explanation: new SlowPart(refresh),
      largeReading: /** @type {Json | null} */ (null),
      wantsAuthors: false
    };
  });
}

/**
 * A large value is loaded again only if it has changed.
 * @param {Context} context
 * @param {string} key
 * @returns {Promise<Json | null>}
 */
async function loadReading(context, key) {
  const state = viewState(context);
  const known = state.largeReading;
  if (known) {
    const {keys: [listed]} = await context.swarm.get("/state", {prefix: key, limit: 1});
    if (["state_key", "revision", "timestamp"].every((field) => listed?.[field] === known[field])) return known;
  }
  const reading = await context.swarm.find("unknown_key", keyPath(key));
  state.largeReading = isLarge(reading?.value) ? reading : null;
  return reading;
}

/** @param {Context} context */
async function loadKey(context) {
  const {swarm, parts: [, key]} = context;
  const state = viewState(context);
  const [reading, kept] = await Promise.all([loadReading(context, key), loadKeptWrites(context, key)]);
  const {pages, largeReading} = state;
  // The past of a document can have megabytes, so it is reused until the document changes.
  const isPlain = state.history.value?.changes.every((/** @type {Json} */ change) => !change.patch);
  const version = isPlain && !largeReading ? undefined : reading?.base;
  // An explanation has up to ten copies of the value.
  const offersAuthors = Boolean(largeReading) && !state.wantsAuthors;
  const [explanation, history] = await Promise.all([
    offersAuthors ? null : state.explanation.get(version, () => swarm.find("unknown_key", `${keyPath(key)}/explain`)),
    state.history.get(version && `${version} ${pages}`, () => loadChanges(context, key, pages)),
  ]);
  return {key, reading, kept, offersAuthors, explanation, history};
}

/**
 * @param {{offersAuthors: boolean, explanation?: Json | null}} data
 * @param {Context} context
 */
function authorsSection({offersAuthors, explanation}, context) {
  const show = () => {
    viewState(context).wantsAuthors = true;
    context.refresh();
  };
  if (offersAuthors) return section(authorsTitle, h("p", {}, button("Show authors", show)));
  return explanation === undefined ? section(authorsTitle, muted("Loading…")) : keyAuthors(explanation);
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
  const bases = [last.base, last.card?.querySelector("textarea")?.dataset.base ?? last.base];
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
  load: loadKey,
  draw(data, context) {
    const {key, reading, history} = data;
    const loadOlder = () => {
      const state = viewState(context);
      state.pages = history.pages + 1;
      state.history.hurry();
      // A moved slider pauses the view, which would hide the older changes.
      for (const slider of document.querySelectorAll(".slider")) discardInput(slider);
      context.refresh();
    };
    return [
      breadcrumb(url("state"), "State", "Key"),
      viewHeader(inline(key, 300)),
      valueCard(key, reading, context),
      keptWritesSection(data.kept, context),
      authorsSection(data, context),
      !history && section("History", muted("Loading…")),
      history?.changes.length > 1 && versionSlider({key, reading, ...history}, context),
      history?.changes.length > 0 && historySection(history.rows, context),
      history?.hasOlder && h("div", {class: "feed-footer"}, button("Load older", loadOlder)),
    ];
  },
};
