// Shows what an answer or an approval would change in the stored values, and whether it still applies.
import {Problem} from "./api.js";
import {badge, grow, muted} from "./components.js";
import {documentPatch} from "./document-patch.js";
import {h, toNodes} from "./dom.js";
import {icon} from "./icons.js";
import {agentLink, keyLink} from "./links.js";
import {pendingWrites} from "./pending-writes.js";
import {replacePreserving} from "./preserve.js";
import {SlowPart} from "./slow-part.js";

/** The minimum time between two requests for one preview, in milliseconds. The hub computes each diff on request. */
const minimumInterval = 1000;
/** The most previews that a list loads. */
export const previewLimit = 10;
/** The number of steps of each key's diff to show before the user asks for more. */
const firstSteps = 20;

/**
 * The writes of a proposal, or of one choice of a question.
 * @typedef {{title: Child, author: string, writes: Json[], choice?: string}} Submission
 */

/** The changes of one open question or proposal. */
class ChangePreview {
  /**
   * @param {string} path the route of the question or the proposal
   * @param {Context} context
   */
  constructor(path, context) {
    this.path = path;
    this.context = context;
    this.part = new SlowPart(context.refresh);
    /** @type {{changes: Json[], error?: string} | undefined} undefined until the hub has responded */
    this.response = undefined;
    this.requestedAt = -Infinity;
    this.timer = 0;
    /** @type {Map<string | undefined, {element: HTMLElement, submission: Submission}>} by choice */
    this.panels = new Map();
    /** @type {Map<string, Element>} the diffs on display by choice and key, so that a redraw keeps their length */
    this.diffs = new Map();
  }

  async load() {
    clearTimeout(this.timer);
    const pause = this.requestedAt + minimumInterval - performance.now();
    if (pause > 0) {
      this.timer = setTimeout(this.context.refresh, pause);
      return;
    }
    await this.part.get(undefined, () => this.request());
  }

  async request() {
    this.requestedAt = performance.now();
    const response = await this.context.swarm.get(`${this.path}/changes`).catch((error) => {
      if (!(error instanceof Problem)) throw error;
      return {changes: [], error: error.message};
    });
    if (JSON.stringify(response) === JSON.stringify(this.response)) return;
    this.response = response;
    // The view is not redrawn while the user types a reason, but the user must see a change go stale.
    for (const {element, submission} of this.panels.values()) replacePreserving(element, this.content(submission));
  }

  /** @param {string} [choice] */
  change(choice) { return this.response?.changes.find((change) => change.choice === choice); }

  /**
   * Returns the hash of a choice's change, but only if its diff is on display.
   * @param {string} choice
   * @returns {string | undefined}
   */
  displayedHash(choice) {
    const change = this.change(choice);
    return change?.applies && this.panels.has(choice) ? change.hash : undefined;
  }

  /** @param {Submission} submission */
  panel(submission) {
    const element = h("div", {class: "change"}, this.content(submission));
    this.panels.set(submission.choice, {element, submission});
    return element;
  }

  /** @param {Submission} submission */
  content({title, author, writes, choice}) {
    const header = (/** @type {Child} */ status) => h("div", {class: "card-header"}, grow(title), status);
    const change = this.change(choice);
    if (!change) {
      const error = this.response?.error;
      const status = error ? `The diff could not be loaded: ${error}` : !this.response && "Loading the diff…";
      return toNodes([header(null), status && muted(status), pendingWrites(writes)]);
    }
    /** @type {Json[]} */
    const keys = change.keys;
    const diffs = keys.map((key) => this.keyDiff(key, choice));
    const allWrites = () => [muted("Submitted writes:"), pendingWrites(writes)];
    if (!change.applies) {
      const text = grow(h("strong", {}, "Nothing would be written: "), change.reason);
      const warning = h("div", {class: "callout tone-warning"}, icon("conflicts"), text);
      return toNodes([header(staleBadge()), warning, diffs, allWrites()]);
    }
    const unchanged = !keys.length && muted("The stored values would stay the same.");
    const rights = change.needs_person &&
        muted(agentLink(author), " may not make these writes, so your answer makes them with your rights.");
    const summary = h("summary", {"data-focus": `writes ${this.path} ${choice}`}, "Submitted writes");
    // Plain writes have no hash. They also replace later edits, so their diff alone does not say what they will do.
    const submitted = change.hash && keys.length ? h("details", {}, summary, pendingWrites(writes)) : allWrites();
    return toNodes([header(badge("good", "Still applies")), diffs, unchanged, rights, submitted]);
  }

  /**
   * @param {Json} key
   * @param {string | undefined} choice
   */
  keyDiff({state_key: key, diff: steps}, choice) {
    const name = JSON.stringify([choice, key]);
    const [list, more] = documentPatch(steps, Math.max(firstSteps, this.diffs.get(name)?.childElementCount ?? 0));
    if (list) this.diffs.set(name, list);
    return h("div", {}, h("p", {}, keyLink(key, Infinity), keyEffect(steps)), list, more);
  }
}

export function staleBadge() { return badge("warning", "Does not apply"); }

/** @param {Json[]} steps */
function keyEffect([first]) {
  if (!first) return null;
  if (first.path || "index" in first || "line" in first) return null;
  if (!("old" in first)) return " is created";
  return "new" in first ? null : " is deleted";
}

/**
 * Returns the preview of a question or a proposal. It lasts until the user leaves the view.
 * @param {"questions" | "proposals"} kind
 * @param {string} id
 * @param {Context} context
 */
function changePreview(kind, id, context) {
  const path = `/${kind}/${encodeURIComponent(id)}`;
  return context.memo(`changes ${path}`, () => new ChangePreview(path, context));
}

/**
 * Returns null unless the question is open and has writes.
 * @param {Json} question
 * @param {Context} context
 */
export function questionPreview({id, state, on_answer: writes}, context) {
  return state === "open" && Object.keys(writes).length ? changePreview("questions", id, context) : null;
}

/**
 * Returns null unless the proposal is open and has writes.
 * @param {Proposal} proposal
 * @param {Context} context
 */
export function proposalPreview({id, decision, on_approval: writes}, context) {
  return !decision && writes?.length ? changePreview("proposals", id, context) : null;
}
