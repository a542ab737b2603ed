// Starts the dashboard and connects its parts.
/// <reference path="./types.js" />
import {authorName, showAccount, showSignIn, userName} from "./account.js";
import {Problem, request, Swarm} from "./api.js";
import {AttentionWatcher} from "./attention.js";
import {explainFailure, showError} from "./banner.js";
import {byId, fill, h} from "./dom.js";
import {errorText} from "./format.js";
import {icon} from "./icons.js";
import {url} from "./links.js";
import {Log} from "./log.js";
import {showNavigation, showProject} from "./navigation.js";
import {electNotifyingTab, notificationButton} from "./notifications.js";
import {Records} from "./records.js";
import {Renderer} from "./renderer.js";
import {hasCurrentRun} from "./run-report.js";
import {installShortcuts, showShortcuts} from "./shortcuts.js";

/**
 * Makes an event handler that runs a write under the user's name, and ignores clicks while the write is running.
 * @param {Context} context
 * @param {(author: string) => Promise<any>} work
 */
function actionHandler(context, work) {
  let isRunning = false;
  return async (/** @type {Event | undefined} */ event) => {
    event?.preventDefault();
    if (isRunning) return;
    isRunning = true;
    showError("action", "");
    try {
      const author = await authorName(context);
      if (author) await work(author);
      // A selection would pause live updates and hide the result.
      if (!getSelection()?.isCollapsed) getSelection()?.removeAllRanges();
    } catch (error) { showError("action", explainFailedAction(error)); }
    isRunning = false;
    context.refresh();
  };
}

/** @param {unknown} error */
function explainFailedAction(error) {
  if (!(error instanceof Problem)) return errorText(error);
  if (!error.code) return "No response from the hub. Try again: the action is applied only once.";
  if (!error.mayHaveApplied) return errorText(error);
  return `An earlier attempt may have been applied, so check the result. The hub responded: ${errorText(error)}`;
}

/**
 * Chooses the first view if the address names none.
 * @param {Context} context
 */
async function chooseStartView(context) {
  if (location.hash || !context.isAdmin) return;
  // The Overview reports a hub that does not respond.
  const showsRun = await hasCurrentRun(context).catch(() => false);
  if (showsRun && !location.hash) history.replaceState(null, "", url("runs"));
}

/** @param {Session} session */
async function run(session) {
  const swarm = new Swarm(new URLSearchParams(location.search).get("swarm") ?? session.swarm ?? "default");
  showProject(session.project, swarm.name);
  if (session.needs_token && !session.role) return showSignIn();

  const isAdmin = !session.needs_token || session.role === "admin";
  const refresh = () => {
    renderer.refresh();
    watcher.refresh();
  };
  const records = new Records(swarm, () => renderer.refresh());
  /** @type {Context} */
  const context = {
    swarm,
    session,
    records,
    log: new Log(swarm, isAdmin, records, refresh),
    parts: [],
    query: new URLSearchParams(),
    canWrite: isAdmin || ["agent", "host"].includes(session.role ?? ""),
    isAdmin,
    userName: () => userName(session),
    action: (work) => actionHandler(context, work),
    refresh,
    redraw: () => renderer.redraw(),
    memo: (key, create) => renderer.memo(key, create),
  };
  const renderer = new Renderer(context);
  const watcher = new AttentionWatcher(context);
  await chooseStartView(context);

  const helpLabel = h("span", {class: "label"}, "Keyboard shortcuts");
  const help = h("button", {id: "help", click: () => showShortcuts(context)}, icon("keyboard"), helpLabel);
  fill(byId("tools"), notificationButton(), help);
  showAccount(context);
  showNavigation(context);
  installShortcuts(context);
  electNotifyingTab(swarm.name);
  context.log.follow((error) => showError("stream", error ? explainFailure(error) : ""));
  renderer.start();
  watcher.start();
}

async function start() {
  try {
    await run(await request("GET", "/v1/session"));
  } catch (error) {
    if (!(error instanceof Problem)) return showError("load", String(error));
    if (error.status === 401) return showSignIn("Your session has ended. Sign in again.");
    showError("load", explainFailure(error));
    setTimeout(start, 1000);
  }
}

void start();
