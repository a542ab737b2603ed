// One attempt: its transcript, diff, check output and properties.
import {breadcrumb, emptyState, grow, muted, properties, rows, section, viewHeader} from "./components.js";
import {h, toNodes} from "./dom.js";
import {block, capitalize, duration, inline, plural, time} from "./format.js";
import {icon} from "./icons.js";
import {link, url} from "./links.js";
import {patch} from "./patch.js";
import {replacePreserving} from "./preserve.js";
import {messageForm, runActions} from "./run-actions.js";
import {adminsOnly} from "./runs-view.js";
import * as runs from "./runs.js";
import {shownState, stateBadge} from "./task-labels.js";
import {Transcript, TranscriptPane} from "./transcript.js";

/** The last transcript that was open. Switching between an attempt's tabs does not load it again. */
let transcript = new Transcript("");

const tabs = [["", "Transcript"], ["diff", "Diff"], ["check", "Check output"]];

/**
 * @param {Run} run
 * @param {string} current
 */
function tabBar(run, current) {
  const links = tabs.map(([name, label]) => {
    const href = name ? url("runs", run.id, name) : url("runs", run.id);
    return h("a", {href, "aria-current": name === current && "page"}, label);
  });
  return h("div", {class: "toolbar"}, h("nav", {class: "tabs", "aria-label": "Parts of the attempt"}, links));
}

/**
 * Shows how the attempt ended, or that it needs the user.
 * @param {Run} run
 * @param {Run} latest the latest attempt of the same task
 */
function callout(run, latest) {
  const tone = runs.tones[run.state];
  const show = (/** @type {Child[]} */...content) => {
    return h("div", {class: `callout tone-${tone}`}, icon(tone), grow(content));
  };
  if (run.outcome !== null) {
    const next = latest.id !== run.id && link(url("runs", latest.id), `View this task's latest attempt, ${latest.id}`);
    return show(block(capitalize(run.outcome)), next);
  }
  return run.state === "needs_approval" &&
      show("This attempt is waiting for your approval. ", link(url("overview"), "Answer in the Overview"));
}

/** @param {Entry} entry */
function concernsCheck({kind, text}) {
  return kind === "check" || (kind === "note" && /^(Checking|The check) /.test(text));
}

/**
 * Returns the same node for as long as it applies, so that it keeps its scroll position.
 * @param {Run} run
 * @param {Entry[]} entries
 * @param {string} tab
 * @param {Context} context
 */
function tabContent(run, entries, tab, {memo}) {
  if (tab === "diff") {
    const index = entries.map(({kind}) => kind).lastIndexOf("diff");
    if (index >= 0) return memo(`diff ${run.started_at} ${index}`, () => patch(entries[index].text));
    return emptyState("file", "No diff", "The diff appears when the agent has finished and its work is ready to land.");
  }
  const isCheck = tab === "check";
  const settings = isCheck ? {label: "Check output", empty: "No check has run.", collapses: false} :
                             {label: "Transcript", empty: "The transcript is empty.", collapses: true};
  const pane = memo("pane", () => new TranscriptPane(run.id, settings));
  pane.update(isCheck ? entries.filter(concernsCheck) : [...entries]);
  return pane.element;
}

/**
 * @param {Run} run
 * @param {Task | null} task
 * @param {Run[]} ofTask
 * @param {Run[]} queue
 */
function runProperties(run, task, ofTask, queue) {
  const position = queue.findIndex(({id}) => id === run.id) + 1;
  const inPhase = runs.isActive(run) && duration(Math.max(0, Date.now() - Date.parse(run.phase_started_at)));
  const taskName = run.task_number ? `#${run.task_number}` : "View task";
  return properties([
    ["Phase", [runs.phaseBadge(run), " ", inPhase && h("small", {}, inPhase)]],
    ["Queue", position > 0 && link(url("runs"), `${position} of ${queue.length}`)],
    ["Task", run.task_id && [link(url("tasks", run.task_id), taskName), " ", task && stateBadge(shownState(task))]],
    ["Agent", inline(run.driver, 60)],
    ["Started", time(run.started_at)],
    ["Duration", runs.runDuration(run)],
    ["Cost", runs.amountText([run], "dollars") ?? "unknown"],
    ["Usage", runs.total([run], "tokens") > 0 && runs.amountText([run], "tokens")],
    ["Task cost", ofTask.length > 1 && `${runs.costText(ofTask)} in ${plural(ofTask.length, "attempt")}`],
    ["Commit", run.commit && h("code", {title: run.commit}, run.commit.slice(0, 12))],
  ]);
}

/**
 * @param {Child} title
 * @param {Run[]} list
 * @param {(run: Run) => Child} name
 */
function otherRuns(title, list, name) {
  const items = list.slice(0, 10).map((run) => [grow(link(url("runs", run.id), name(run))), runs.phaseBadge(run)]);
  return items.length > 0 && section(title, rows(items), list.length > 10 && muted(`and ${list.length - 10} more`));
}

/** @type {View} */
export const runView = {
  title: "Attempt",
  pollInterval: runs.runPollInterval,
  async load(context) {
    const {swarm, parts: [id], isAdmin} = context;
    if (!isAdmin) return null;
    if (transcript.id !== id) transcript = new Transcript(id);
    const loading = transcript;
    const [run, all] = await Promise.all([loading.update(swarm), runs.loadRuns(context)]);
    return {run, entries: loading.entries, all, task: run.task_id && await swarm.task(run.task_id)};
  },
  /** @param {{run: Run, entries: Entry[], all: Run[], task: Task | null} | null} data */
  draw(data, context) {
    if (!data) return adminsOnly();
    const {run, entries, all, task} = data;
    const tab = tabs.find(([name]) => name === context.parts[1])?.[0] ?? "";
    const ofTask = all.filter((other) => run.task_id && other.task_id === run.task_id);
    const isOther = (/** @type {Run} */ other) => other.id !== run.id;
    const content = [
      callout(run, ofTask[0] ?? run),
      tabBar(run, tab),
      tabContent(run, entries, tab, context),
      runs.isActive(run) && context.memo("message", () => messageForm(run, context)),
    ];
    const denied = run.denied.map((request) => grow(h("code", {}, inline(request, 200))));
    const details = [
      runProperties(run, task, ofTask, runs.landingQueue(all)),
      denied.length > 0 && section("Denied requests", rows(denied)),
      otherRuns("Other attempts at this task", ofTask.filter(isOther), ({id}) => `Attempt ${id}`),
      otherRuns("Other active attempts", all.filter(runs.isActive).filter(isOther), runs.runTitle),
    ];
    // The frame stays in the document, so the transcript keeps updating while the user types a message.
    const frame =
        context.memo("frame", () => h("div", {class: "split run"}, h("div"), h("aside", {"aria-label": "Properties"})));
    replacePreserving(frame.children[0], toNodes(content));
    replacePreserving(frame.children[1], toNodes(details));
    const header = viewHeader(inline(run.title, 200), runActions(run, task, context));
    return [breadcrumb(url("runs"), "Runs", run.id), header, frame];
  },
};
