// Reads the log: new entries from one event stream, and older entries page by page.
import {errorText} from "./format.js";
import {keysOf, matchesFilter, textRunOf} from "./log-entries.js";
import {combineRuns, pointerSegment, startRun, stringStep} from "./text-runs.js";

/** The number of rows that one click on "Load older" adds. */
const pageSize = 50;
/** The most entries that the hub returns at once. Pages grow to this size within a run of typing or streaming. */
const largestPage = 1000;
/** A filtered page can be empty, so one click may need several requests. */
const requestsPerLoad = 25;
/** The number of live rows that a feed keeps, and the largest gap that a reconnecting stream replays. */
const liveLimit = 500;
/** The number of feeds that stay loaded, so that the Back button finds the same entries. */
const feedLimit = 8;
/** The number of recently written fields whose values are kept, to find typing without the log. */
const fieldLimit = 16;

/** The entries that match one filter, newest first. A run of typing or streaming is one entry with a `textRun`. */
export class Feed {
  /**
   * @param {Log} log
   * @param {Json} filter the query parameters of the log route, and `hidesRunner`, which the dashboard applies
   */
  constructor(log, filter) {
    this.log = log;
    this.filter = filter;
    /** @type {Json[]} */
    this.entries = [];
    /** @type {string | null} the cursor for older entries, or null at the start of the history */
    this.next = log.isReadable ? "head" : null;
    this.capacity = liveLimit;
    this.isLoading = false;
    this.error = "";
  }

  /** @param {Json} entry */
  addLive(entry) {
    if (!matchesFilter(entry, this.filter) || entry.revision <= this.entries[0]?.revision) return;
    this.entries.unshift(entry);
    // The first page replaces the edits that it also has, so they stay separate until it arrives.
    if (entry.textRun && this.next !== "head") this.entries = combineRuns(this.entries, keysOf);
    this.keepNewest(this.capacity);
  }

  /** @param {number} count */
  keepNewest(count) {
    if (this.entries.length <= count) return;
    this.entries = combineRuns(this.entries, keysOf).slice(0, count);
    if (!this.log.isReadable) return;
    this.next = `${this.log.epoch}-${this.entries[this.entries.length - 1].revision}`;
  }

  async loadOlder() {
    if (this.isLoading) return;
    this.isLoading = true;
    const previousError = this.error;
    try {
      let [added, limit] = [0, pageSize];
      for (let requests = 0; this.next && added < pageSize && requests < requestsPerLoad; requests += 1) {
        const page = await this.loadPage(limit);
        added += page.added;
        // A large page can end far beyond the run.
        if (limit > pageSize && added > pageSize) this.keepNewest(this.entries.length - added + pageSize);
        limit = page.combined > limit / 2 ? Math.min(largestPage, 4 * limit) : pageSize;
        if (page.combined) this.log.onChange();
      }
      this.error = "";
    } catch (error) { this.error = errorText(error); }
    this.isLoading = false;
    // Each load of the view retries a failed first page, so reporting the same error again would cause a tight loop.
    if (!this.error || this.error !== previousError || this.next !== "head") this.log.onChange();
  }

  /**
   * Returns the number of new rows, and the number of entries that became part of a run.
   * @param {number} limit
   */
  async loadPage(limit) {
    // Keeps live entries from pushing out the end of the list while the request is running.
    this.capacity = Infinity;
    try {
      const {hidesRunner, ...query} = this.filter;
      const page = await this.log.swarm.get("/log", {...query, before: this.next, limit, text_steps: true});
      if (this.next === "head") {
        const newest = page.entries[0]?.revision ?? 0;
        const live = this.entries.filter((entry) => !entry.textRun || entry.revision > newest);
        this.entries = combineRuns(live, keysOf);
      }
      const known = new Set(this.entries.map(({revision}) => revision));
      /** @type {Json[]} */
      const entries = page.entries;
      const added = entries.filter((entry) => !known.has(entry.revision) && matchesFilter(entry, {hidesRunner}));
      for (const entry of added) entry.textRun = textRunOf(entry);
      const all = [...this.entries, ...added].sort((left, right) => right.revision - left.revision);
      this.entries = combineRuns(all, keysOf);
      this.next = page.next;
      const combined = all.length - this.entries.length;
      return {added: added.length - combined, combined};
    } finally { this.capacity = this.entries.length + liveLimit; }
  }
}

export class Log {
  /**
   * @param {import("./api.js").Swarm} swarm
   * @param {boolean} isReadable whether the user's role may read the log
   * @param {import("./records.js").Records} records
   * @param {() => void} onChange
   */
  constructor(swarm, isReadable, records, onChange) {
    this.swarm = swarm;
    this.isReadable = isReadable;
    this.records = records;
    this.onChange = onChange;
    this.epoch = "";
    this.revision = 0;
    /** @type {Map<string, Feed>} */
    this.feeds = new Map();
    /** @type {number[]} when the most recent entries arrived */
    this.arrivals = [];
    /** @type {Map<string, any>} the latest values by key and path, for roles that may not read the log */
    this.fields = new Map();
  }

  /**
   * Returns the feed for a filter. Its first page loads in the background.
   * @param {Json} filter
   */
  feed(filter) {
    const key = JSON.stringify(filter);
    const feed = this.feeds.get(key) ?? new Feed(this, filter);
    this.feeds.delete(key);
    this.feeds.set(key, feed);
    if (this.feeds.size > feedLimit) this.feeds.delete(this.feeds.keys().next().value);
    // Waits until the stream has a start position, so that no entry falls between the first page and the stream.
    if (this.epoch && feed.next === "head") void feed.loadOlder();
    return feed;
  }

  entriesPerSecond() { return this.arrivals.filter((time) => time > performance.now() - 1000).length; }

  /** @param {(error: unknown) => void} onStatus */
  follow(onStatus) {
    if (this.isReadable) {
      const query = async () => ({since: await this.resumePosition(), text_steps: true});
      const add = (/** @type {Json} */ entry) => this.add({...entry, textRun: textRunOf(entry)});
      void this.swarm.follow("/log", "entry", query, add, onStatus);
    } else {
      void this.swarm.follow(
          "/changes", "change", () => ({since: "head"}), (batch) => this.addChanges(batch), onStatus);
    }
  }

  async resumePosition() {
    const {epoch, revision, horizon} = await this.swarm.get("");
    const canResume = epoch === this.epoch && this.revision <= revision;
    if (!canResume || this.revision < Math.max(horizon, revision - liveLimit)) {
      this.epoch = epoch;
      this.revision = revision;
      this.feeds.clear();
      this.records.cache.clear();
    }
    this.onChange();
    return `${epoch}-${this.revision}`;
  }

  /** @param {Json} entry */
  add(entry) {
    this.revision = entry.revision;
    if (entry.task?.change) this.records.forgetTask(entry.task.change);
    for (const feed of this.feeds.values()) feed.addLive(entry);
    this.arrivals.push(performance.now());
    if (this.arrivals.length > 20_000) this.arrivals.splice(0, 10_000);
    this.onChange();
  }

  /**
   * Presents state changes as a log entry, for roles that may not read the log.
   * @param {Json} batch
   */
  addChanges({agent_id: author, timestamp, changes}) {
    if (!changes.length) return;
    const [first] = changes;
    const step = changes.length === 1 && this.stringStepOf(first);
    const textRun = step ? startRun({...first, patch: [step]}) : null;
    // The feed does not show the values, which can have megabytes.
    const writes = changes.map((/** @type {Json} */ {state_key, deleted}) => ({state_key, deleted}));
    this.add({agent_id: author ?? first.agent_id, appended_at: timestamp ?? first.timestamp, writes, textRun});
  }

  /**
   * Compares a change, which has a whole field or register, with the previous value. Returns null unless one string
   * has changed.
   * @param {Json} change
   */
  stringStepOf({state_key: key, delta}) {
    if (delta?.ops?.length !== 1) return null;
    const [{field, value}] = delta.ops;
    const path = field === undefined ? "" : `/${pointerSegment(field)}`;
    const name = JSON.stringify([key, path]);
    const step = stringStep(this.fields.get(name), value, path);
    this.fields.delete(name);
    this.fields.set(name, value);
    if (this.fields.size > fieldLimit) this.fields.delete(this.fields.keys().next().value);
    return step;
  }
}
