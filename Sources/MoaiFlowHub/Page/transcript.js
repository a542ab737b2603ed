// Loads an attempt's transcript, and shows a window of it that follows new entries.
import {button, muted} from "./components.js";
import {fill, h} from "./dom.js";
import {plural, time} from "./format.js";
import {link, url} from "./links.js";
import {patchSummary} from "./patch.js";

/** The number of characters that a collapsed entry shows at most. */
const previewLength = 1500;

export class Transcript {
  /** @param {string} id the attempt's ID */
  constructor(id) {
    this.id = id;
    /** @type {Entry[]} */
    this.entries = [];
    this.offset = 0;
    this.startedAt = "";
  }

  /**
   * Reads the new entries, and returns the attempt.
   * @param {import("./api.js").Swarm} swarm
   * @returns {Promise<Run>}
   */
  async update(swarm) {
    for (;;) {
      const {offset} = this;
      const {run, entries, next} = await swarm.get(`/runs/${encodeURIComponent(this.id)}`, {offset});
      // An overlapping call has already added this page.
      if (offset !== this.offset) continue;
      const isReplaced = offset > 0 && run.started_at !== this.startedAt;
      this.startedAt = run.started_at;
      if (isReplaced) {
        // The attempts were deleted, and a new attempt has the same ID.
        this.entries = [];
        this.offset = 0;
        continue;
      }
      for (const entry of entries) this.entries.push(entry);
      this.offset = next;
      // A small page is the end for now. Asking again would never finish while the agent keeps writing.
      if (next === offset || (run.outcome === null && next - offset < 100_000)) return run;
    }
  }
}

/** The label of each kind of entry, and the number of lines that it shows while it is collapsed. */
const kinds = new Map([
  ["prompt", {label: "Prompt", lines: 3}],
  ["text", {label: "Agent", lines: 30}],
  ["tool", {label: "Tool", lines: 4}],
  ["output", {label: "Output", lines: 10}],
  ["denied", {label: "Denied", lines: 4}],
  ["message", {label: "Message", lines: 30}],
  ["note", {label: "Runner", lines: 10}],
  ["check", {label: "Check", lines: 10}],
  ["diff", {label: "Changes", lines: 0}],
]);

/**
 * Shows the start of a long text with a button for the rest. For a check it shows the end, where the result is.
 * @param {Entry} entry
 * @param {number} lineLimit
 */
function collapsible({kind, text}, lineLimit) {
  const whole = text.replace(/\r\n/g, "\n").replace(/\u001b\[[\d;]*m/g, "").trimEnd();
  const lines = whole.split("\n");
  const preview = kind === "check" ? lines.slice(-lineLimit).join("\n").slice(-previewLength) :
                                     lines.slice(0, lineLimit).join("\n").slice(0, previewLength);
  if (lineLimit === Infinity || preview === whole) return h("pre", {}, whole);
  const content = h("pre", {}, preview.trimEnd());
  const label = lines.length > lineLimit ? `Show all ${plural(lines.length, "line")}` : "Show all";
  const toggle = button(label, () => {
    const expands = toggle.getAttribute("aria-expanded") === "false";
    toggle.setAttribute("aria-expanded", String(expands));
    fill(toggle, expands ? "Show less" : label);
    fill(content, expands ? whole : preview.trimEnd());
  }, {class: "plain", "aria-expanded": "false"});
  return kind === "check" ? [toggle, content] : [content, toggle];
}

/** A scrolling list of entries. It stays in the document across redraws, and adds only the new entries. */
export class TranscriptPane {
  /**
   * @param {string} id the attempt's ID
   * @param {{label: string, empty: string, collapses: boolean}} settings
   */
  constructor(id, settings) {
    this.id = id;
    this.settings = settings;
    /** The most entries in the document. A transcript can have tens of thousands, of up to 32 KB each. */
    this.windowSize = settings.collapses ? 300 : 60;
    /** @type {Entry[]} */
    this.entries = [];
    /** The list shows the entries from `start` up to, but not including, `end`. */
    this.start = 0;
    this.end = 0;
    this.isFollowing = true;
    /** The scroll position after the pane last scrolled to the end. */
    this.followedTop = 0;
    this.list = h("ol");
    this.empty = muted(settings.empty);
    this.earlier = button("Show earlier entries", () => this.page(this.start - this.windowSize / 2));
    this.later = button("Show later entries", () => this.page(this.start + this.windowSize / 2));
    this.first = button("Go to the start", () => {
      this.page(0);
      this.viewport.scrollTop = 0;
    });
    this.latest = button("Go to the end", () => this.follow(), {class: "latest"});
    this.top = h("div", {class: "toolbar"}, this.earlier, this.first);
    this.bottom = h("div", {class: "toolbar"}, this.later);
    const scroll = () => this.noteScrollPosition();
    const attributes = {class: "transcript", tabindex: 0, role: "region", "aria-label": settings.label, scroll};
    this.viewport = h("div", attributes, this.top, this.empty, this.list, this.bottom);
    // Expanding an entry means that the user is reading it.
    this.list.addEventListener("click", scroll);
    this.element = h("div", {class: "panel transcript-frame"}, this.viewport, this.latest);
    // This also scrolls to the end when the pane is first added to the document.
    new ResizeObserver(() => this.isFollowing && this.follow()).observe(this.viewport);
  }

  /** @param {Entry[]} entries */
  update(entries) {
    const isReplaced = entries[0] !== this.entries[0];
    if (isReplaced) this.show(0, 0);
    // A scroll event may still be pending.
    if (this.viewport.isConnected && this.viewport.scrollTop < this.followedTop) this.noteScrollPosition();
    const hasNew = entries.length !== this.entries.length;
    this.entries = entries;
    if (isReplaced || (this.isFollowing && hasNew)) return this.follow();
    this.show(this.start, Math.min(entries.length, this.start + this.windowSize));
  }

  follow() {
    this.isFollowing = true;
    this.show(Math.max(0, this.entries.length - this.windowSize), this.entries.length);
    this.viewport.scrollTop = this.viewport.scrollHeight;
    this.followedTop = this.viewport.scrollTop;
  }

  noteScrollPosition() {
    const {scrollHeight, scrollTop, clientHeight} = this.viewport;
    this.isFollowing = this.end === this.entries.length && scrollHeight - scrollTop - clientHeight < 24;
    this.latest.hidden = this.isFollowing;
  }

  /**
   * Moves the window, and keeps the entries that remain in it at their position on the screen.
   * @param {number} index the new first entry
   */
  page(index) {
    const start = Math.max(0, Math.min(index, this.entries.length - this.windowSize));
    const anchor = start < this.start ? this.list.firstElementChild : this.list.lastElementChild;
    const top = anchor?.getBoundingClientRect().top ?? 0;
    this.isFollowing = false;
    this.show(start, Math.min(this.entries.length, start + this.windowSize));
    if (anchor?.isConnected) this.viewport.scrollTop += anchor.getBoundingClientRect().top - top;
    this.viewport.focus({preventScroll: true});
  }

  /**
   * @param {number} start
   * @param {number} end
   */
  show(start, end) {
    if (start >= this.end || end <= this.start) {
      this.list.replaceChildren();
      this.start = this.end = start;
    }
    for (; this.start < start; this.start++) this.list.firstElementChild?.remove();
    for (; this.end > end; this.end--) this.list.lastElementChild?.remove();
    while (this.start > start) this.list.prepend(this.item(--this.start));
    while (this.end < end) this.list.append(this.item(this.end++));
    this.empty.hidden = end > 0;
    this.top.hidden = start === 0;
    this.bottom.hidden = end === this.entries.length;
    this.latest.hidden = this.isFollowing;
  }

  /** @param {number} index */
  item(index) {
    const entry = this.entries[index];
    const {label, lines} = kinds.get(entry.kind) ?? {label: "Other", lines: 10};
    // A command's output arrives in pieces, which should read as one text.
    const continues = ["output", "check"].includes(entry.kind) && this.entries[index - 1]?.kind === entry.kind;
    const content = entry.kind === "diff" ?
        [patchSummary(entry.text), " · ", link(url("runs", this.id, "diff"), "View the latest diff")] :
        collapsible(entry, this.settings.collapses ? lines : Infinity);
    const attributes = {"data-kind": entry.kind, class: continues ? "continued" : null};
    return h("li", attributes, h("span", {}, label), h("div", {}, content), time(entry.time));
  }
}
