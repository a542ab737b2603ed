// Loads and draws the view that the URL names, and keeps it up to date.
import {showSignIn} from "./account.js";
import {forgetUnansweredWrite, Problem} from "./api.js";
import {explainFailure, showError} from "./banner.js";
import {viewHeader} from "./components.js";
import {isDialogOpen} from "./dialog.js";
import {byId, fill, h, toNodes} from "./dom.js";
import {currentRoute} from "./links.js";
import {markCurrentView} from "./navigation.js";
import {discardInput, hasUnsentInput, isInUse, replacePreserving, restoreDrafts, saveDrafts} from "./preserve.js";
import {findView} from "./views.js";

/** The minimum time between two loads, in milliseconds. */
const minimumInterval = 400;
/** After a slower load, the next one waits as long as it took, up to this many milliseconds. */
const maximumInterval = 3000;
/** The time after which a slow load is reported, in milliseconds. */
const slowLoad = 10_000;

const main = byId("main");
const pausedNotice = byId("paused");

export class Renderer {
  /** @param {Context} context */
  constructor(context) {
    this.context = context;
    this.view = findView(currentRoute());
    /** The URL fragment of that view, without the filters, which change while it is shown. */
    this.path = location.hash.split("?")[0];
    /** @type {any} */
    this.data = null;
    /** @type {Map<string, any>} */
    this.memos = new Map();
    this.isLoading = false;
    this.isStale = false;
    this.isDrawn = false;
    this.isSignedOut = false;
    this.loadedAt = 0;
    this.interval = minimumInterval;
    /** Counts loads, so that the result of a superseded load can be dropped. */
    this.loadCount = 0;
    /** Drawing waits until this time, because replacing a pressed element would swallow the click. */
    this.pressedUntil = 0;
    this.timer = 0;
    /** @type {Element | null} */
    this.focusAtNavigation = null;
  }

  start() {
    addEventListener("hashchange", () => this.navigate());
    document.addEventListener("visibilitychange", () => this.refresh());
    pausedNotice.querySelector("button")?.addEventListener("click", () => {
      discardInput(main);
      // An editor must lose the base of a discarded draft before the user can type again.
      this.redraw();
      this.refresh();
    });
    history.scrollRestoration = "manual";
    document.addEventListener("click", () => {
      // The second click of a double click belongs to the next view, which is not drawn yet.
      // It can even arrive before the hashchange event.
      if (this.isDrawn && this.path === location.hash.split("?")[0]) history.replaceState({top: scrollY}, "");
    });
    document.addEventListener("pointerdown", () => this.pressedUntil = Infinity);
    // A context menu or a drag replaces the pointerup event.
    for (const type of ["pointerup", "pointercancel", "contextmenu"]) {
      document.addEventListener(type, () => this.pressedUntil = performance.now() + 50);
    }
    for (const type of ["click", "focusout", "selectionchange"]) {
      document.addEventListener(type, () => {
        if (!pausedNotice.hidden && !isInUse(main)) this.refresh();
      });
    }
    this.navigate();
  }

  navigate() {
    if (this.isSignedOut) return;
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    showError("action", "");
    saveDrafts(main);
    const route = currentRoute();
    this.view = findView(route);
    this.path = location.hash.split("?")[0];
    this.context.parts = route.parts;
    this.context.query = route.query;
    this.memos.clear();
    this.focusAtNavigation = document.activeElement;
    this.isDrawn = false;
    markCurrentView(route.name, this.view.title);
    void this.load();
  }

  /**
   * @template T
   * @param {string} key
   * @param {() => T} create
   * @returns {T}
   */
  memo(key, create) {
    if (!this.memos.has(key)) this.memos.set(key, create());
    return this.memos.get(key);
  }

  /** Schedules a load. Calls in quick succession share one load. */
  refresh() {
    if (this.isStale || this.isSignedOut) return;
    this.isStale = true;
    if (!this.isLoading) this.schedule(this.loadedAt + this.interval - performance.now());
  }

  /** @param {number} delay */
  schedule(delay) {
    clearTimeout(this.timer);
    this.timer = setTimeout(() => {
      this.isStale = false;
      if (!document.hidden) void this.load();
    }, delay);
  }

  async load() {
    clearTimeout(this.timer);
    this.isLoading = true;
    this.isStale = false;
    const number = ++this.loadCount;
    const start = performance.now();
    const isCurrent = () => number === this.loadCount;
    const warning = setTimeout(() => {
      if (isCurrent()) showError("load", "The hub has not responded for 10 s. Still waiting.");
    }, slowLoad);
    try {
      const data = await this.view.load(this.context).finally(() => clearTimeout(warning));
      while (performance.now() < this.pressedUntil) await new Promise((resolve) => setTimeout(resolve, 20));
      if (!isCurrent()) return;
      showError("load", "");
      this.data = data;
      this.draw();
    } catch (error) {
      if (!isCurrent()) return;
      this.showFailure(error);
    }
    this.isLoading = false;
    this.loadedAt = performance.now();
    this.interval = Math.min(maximumInterval, Math.max(minimumInterval, this.loadedAt - start));
    // Some changes have no log entry, such as the time since a heartbeat. Only admins can follow the log at all.
    const pollInterval = this.view.pollInterval ?? (this.context.isAdmin ? 5000 : 1500);
    if (!this.isSignedOut) this.schedule(this.isStale ? this.interval : pollInterval);
  }

  redraw() {
    if (this.isDrawn && !this.isSignedOut) this.draw();
  }

  draw() {
    pausedNotice.hidden = !this.isDrawn || !isInUse(main);
    if (!pausedNotice.hidden) return;
    const nodes = toNodes(this.view.draw(this.data, this.context));
    if (!isDialogOpen() && !hasUnsentInput(main)) forgetUnansweredWrite();
    if (this.isDrawn) return replacePreserving(main, nodes);
    this.isDrawn = true;
    fill(main, nodes);
    restoreDrafts(main);
    // Leaves the focus alone if the user moved it while the view was loading.
    if ([this.focusAtNavigation, document.body].includes(document.activeElement)) main.focus({preventScroll: true});
    scrollTo(0, history.state?.top ?? 0);
  }

  /** @param {unknown} error */
  showFailure(error) {
    if (error instanceof Problem && error.status === 401) {
      this.isSignedOut = true;
      pausedNotice.hidden = true;
      for (const dialog of document.querySelectorAll("dialog")) dialog.close();
      showError("action", "");
      showSignIn(error.message);
      return;
    }
    const text = error instanceof Problem ? explainFailure(error) : String(error);
    if (this.isDrawn) return showError("load", text);
    fill(main, viewHeader(this.view.title), h("p", {class: "callout tone-danger"}, text));
  }
}
