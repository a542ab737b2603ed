// Reads the log: new entries from one event stream, and older entries page by page.
import {errorText} from "./format.js";
import {matchesFilter} from "./log-entries.js";

/** The number of entries that one click on "Load older" adds. */
const pageSize = 50;
/** A filtered page can be empty, so one click may need several requests. */
const requestsPerLoad = 25;
/** The number of live entries that a feed keeps, and the largest gap that a reconnecting stream replays. */
const liveLimit = 500;
/** The number of feeds that stay loaded, so that the Back button finds the same entries. */
const feedLimit = 8;

/** The entries that match one filter, newest first. */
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
    if (this.entries.length <= this.capacity) return;
    this.entries.length = this.capacity;
    if (this.log.isReadable) this.next = `${this.log.epoch}-${this.entries[this.capacity - 1].revision}`;
  }

  async loadOlder() {
    if (this.isLoading) return;
    this.isLoading = true;
    const previousError = this.error;
    try {
      let added = 0;
      for (let requests = 0; this.next && added < pageSize && requests < requestsPerLoad; requests += 1) {
        added += await this.loadPage();
      }
      this.error = "";
    } catch (error) { this.error = errorText(error); }
    this.isLoading = false;
    // Each load of the view retries a failed first page, so reporting the same error again would cause a tight loop.
    if (!this.error || this.error !== previousError || this.next !== "head") this.log.onChange();
  }

  async loadPage() {
    // Keeps live entries from pushing out the end of the list while the request is running.
    this.capacity = Infinity;
    try {
      const {hidesRunner, ...query} = this.filter;
      const page = await this.log.swarm.get("/log", {...query, before: this.next, limit: pageSize});
      const known = new Set(this.entries.map(({revision}) => revision));
      /** @type {Json[]} */
      const entries = page.entries;
      const added = entries.filter((entry) => !known.has(entry.revision) && matchesFilter(entry, {hidesRunner}));
      this.entries = [...this.entries, ...added].sort((left, right) => right.revision - left.revision);
      this.next = page.next;
      return added.length;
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
      void this.swarm.follow("/log", "entry", () => this.resumePosition(), (entry) => this.add(entry), onStatus);
    } else {
      void this.swarm.follow("/changes", "change", () => "head", (batch) => this.addChanges(batch), onStatus);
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
    this.add({agent_id: author ?? first.agent_id, appended_at: timestamp ?? first.timestamp, writes: changes});
  }
}
