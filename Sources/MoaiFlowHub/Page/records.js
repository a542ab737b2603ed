// A cache of the tasks, questions and proposals that log entries refer to by id.
import {Problem} from "./api.js";

const capacity = 5000;
/** Few enough to leave the view some of the browser's six connections. */
const parallelRequests = 3;

export class Records {
  /**
   * @param {import("./api.js").Swarm} swarm
   * @param {() => void} onLoad
   */
  constructor(swarm, onLoad) {
    this.swarm = swarm;
    this.onLoad = onLoad;
    /** @type {Map<string, Json | null>} by path; null while loading, or if the hub has pruned the record */
    this.cache = new Map();
    /** @type {string[]} */
    this.queue = [];
    this.running = 0;
  }

  /**
   * Returns a record if it is cached. Otherwise returns null and loads the record in the background.
   * @param {"tasks" | "questions" | "proposals"} kind
   * @param {string} id
   */
  get(kind, id) {
    const path = `/${kind}/${encodeURIComponent(id)}`;
    if (!this.cache.has(path)) {
      if (this.cache.size >= capacity) this.cache.delete(this.cache.keys().next().value);
      this.cache.set(path, null);
      this.queue.push(path);
      if (this.running < parallelRequests) void this.drain();
    }
    return this.cache.get(path) ?? null;
  }

  /** @param {string} id a task that was edited */
  forgetTask(id) { this.cache.delete(`/tasks/${encodeURIComponent(id)}`); }

  async drain() {
    this.running += 1;
    for (let path = this.queue.shift(); path; path = this.queue.shift()) {
      try {
        this.cache.set(path, await this.swarm.get(path));
        this.onLoad();
      } catch (error) {
        const isPermanent = error instanceof Problem && error.status >= 400 && error.status < 429;
        if (!isPermanent) this.cache.delete(path);
      }
    }
    this.running -= 1;
  }
}
