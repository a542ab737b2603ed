// Loads attempts, and shows their phases and costs. The API calls an attempt a run, as in `/runs/r7`.
import {badge, grow, muted, rows} from "./components.js";
import {h} from "./dom.js";
import {capitalize, duration, inline, joined, relativeTime, truncate} from "./format.js";
import {icon} from "./icons.js";
import {url} from "./links.js";
import {briefReason} from "./runner-records.js";

/** The number of attempts that the runner keeps. */
const runLimit = 500;
/** Attempts are not in the log, so their views poll at this interval, in milliseconds. */
export const runPollInterval = 1000;

/** @param {Run} run */
export function isActive(run) { return run.outcome === null; }

/**
 * Returns all attempts, newest first. A finished attempt does not change, so later calls read only the newest.
 * @param {Context} context
 * @returns {Promise<Run[]>}
 */
export async function loadRuns({swarm, memo}) {
  const known = memo("runs", () => ({runs: /** @type {Run[]} */ ([])}));
  const old = known.runs;
  const limit = old.length ? Math.min(runLimit, old.map(isActive).lastIndexOf(true) + 20) : runLimit;
  /** @type {{runs: Run[]}} */
  const {runs} = await swarm.get("/runs", {limit});
  const last = runs.at(-1);
  const overlap = old.findIndex((run) => run.id === last?.id && run.started_at === last.started_at);
  const rest = old.slice(overlap + 1);
  if (limit === runLimit) {
    known.runs = runs;
  } else if (overlap >= 0 && !rest.some(isActive)) {
    known.runs = [...runs, ...rest].slice(0, runLimit);
  } else {
    known.runs = (await swarm.get("/runs", {limit: runLimit})).runs;
  }
  return known.runs;
}

/**
 * The attempts in the landing queue. The first one lands next.
 * @param {Run[]} runs
 */
export function landingQueue(runs) {
  const queued = runs.filter((run) => run.queued_at).reverse();
  return queued.sort((first, second) => Date.parse(first.queued_at) - Date.parse(second.queued_at));
}

/**
 * For each state of an attempt, the task state whose color and icon it has.
 * @type {Record<AttemptState, string>}
 */
export const tones = {
  working: "leased",
  queued: "ready",
  needs_approval: "blocked",
  paused: "blocked",
  completed: "completed",
  blocked: "blocked",
  failed: "dead",
  stopped: "cancelled"
};

/** @param {Run} run */
export function phaseBadge({state, phase}) {
  return badge(tones[state], icon(tones[state]), inline(capitalize(phase), 30));
}

/** @param {Run} run */
export function runDuration(run) {
  return duration(Math.max(0, (run.ended_at ? Date.parse(run.ended_at) : Date.now()) - Date.parse(run.started_at)));
}

/**
 * @param {Json[]} runs attempts or reports
 * @param {"dollars" | "tokens"} unit
 */
export function total(runs, unit) { return runs.reduce((sum, run) => sum + numberOf(run[unit]), 0); }

/** @param {any} value a number, null, or a number whose text the JSON parser has preserved */
function numberOf(value) { return Number(value?.rawJSON ?? value); }

const cents = new Intl.NumberFormat("en", {style: "currency", currency: "USD"});
const belowOneCent = new Intl.NumberFormat("en", {style: "currency", currency: "USD", maximumSignificantDigits: 2});
const compact = new Intl.NumberFormat("en", {notation: "compact"});

/**
 * Adds up one unit of cost. Returns null if the sum is unknown, so that it cannot be mistaken for zero.
 * @param {Json[]} runs attempts or reports
 * @param {"dollars" | "tokens"} unit
 */
export function amountText(runs, unit) {
  const sum = total(runs, unit);
  const isPartial = runs.some((run) => run.has_unknown_cost || run[unit] === null);
  if (isPartial && sum === 0) return null;
  const money = sum > 0 && sum < 0.01 ? belowOneCent : cents;
  return (isPartial ? "at least " : "") + (unit === "dollars" ? money.format(sum) : `${compact.format(sum)} tokens`);
}

/**
 * The cost in dollars, or in tokens if no agent reported dollars.
 * @param {Run[]} runs
 */
export function costText(runs) { return amountText(runs, "dollars") ?? amountText(runs, "tokens") ?? "unknown"; }

/** @param {Run} run */
export function runTitle(run) {
  return [run.task_number && [h("span", {class: "number"}, `#${run.task_number}`), " "], inline(run.title, 120)];
}

/**
 * The content of an attempt's row in a list.
 * @param {Run} run
 * @param {Child} [title] replaces the title of the task
 */
export function runRow(run, title) {
  const cost = costText([run]);
  const outcome = run.outcome && inline(briefReason(run.outcome), 100);
  const facts = [
    !title && run.id, truncate(run.driver, 30), runDuration(run), cost === "unknown" ? "cost unknown" : cost, outcome
  ];
  const text = grow(h("a", {href: url("runs", run.id)}, title ?? runTitle(run)), muted(joined(facts, " · ")));
  return [text, phaseBadge(run), run.ended_at && relativeTime(run.ended_at)];
}

/**
 * Lists the attempts of one task.
 * @param {Run[]} runs newest first
 */
export function taskRuns(runs) { return rows(runs.map((run) => runRow(run, `Attempt ${run.id}`))); }
