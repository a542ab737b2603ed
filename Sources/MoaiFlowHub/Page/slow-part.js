// Loads a part of a view that can take the hub seconds, without holding up the rest.

/** How long a view waits for the part before it is drawn without it, in milliseconds. */
const patience = 1500;
/** After a slow load, the hub gets this many times as long for other work. */
const restFactor = 3;

export class SlowPart {
  /** @param {() => void} onLate called when a load ends after the view has stopped waiting */
  constructor(onLate) {
    this.onLate = onLate;
    /** @type {any} the latest result, or undefined before the first */
    this.value = undefined;
    /** @type {string | undefined} the version that the result belongs to */
    this.version = undefined;
    /** @type {unknown} the error of a load that the view has not reported yet */
    this.error = null;
    this.isLoading = false;
    this.restsUntil = 0;
  }

  /**
   * Returns the latest result, which is out of date while a slow load runs.
   * @param {string | undefined} version the result is reused while this stays the same, unless it is undefined
   * @param {() => Promise<any>} load
   */
  async get(version, load) {
    const isCurrent = version !== undefined && version === this.version;
    if (!isCurrent && !this.isLoading && !this.error && performance.now() >= this.restsUntil) {
      const loading = this.run(version, load);
      await Promise.race([loading, new Promise((resolve) => setTimeout(resolve, patience))]);
      if (this.isLoading) void loading.then(this.onLate);
    }
    const {error} = this;
    this.error = null;
    if (error) throw error;
    return this.value;
  }

  /** Lets the next load start at once, because the user has asked for it. */
  hurry() { this.restsUntil = 0; }

  /**
   * @param {string | undefined} version
   * @param {() => Promise<any>} load
   */
  async run(version, load) {
    this.isLoading = true;
    const start = performance.now();
    try {
      this.value = await load();
      this.version = version;
      const duration = performance.now() - start;
      if (duration > patience) this.restsUntil = performance.now() + restFactor * duration;
    } catch (error) { this.error = error; }
    this.isLoading = false;
  }
}
