// Tracks what needs the user: open questions, failed tasks, votes and newly finished plans.
import {Problem} from "./api.js";
import {url, withFilters} from "./links.js";
import {showCounts} from "./navigation.js";
import {notify} from "./notifications.js";
import {briefReason} from "./runner-records.js";
import {shownState, stateLabels, taskName} from "./task-labels.js";

/** The number of questions, failed tasks and plans to watch. */
export const watchLimit = 200;

/**
 * @param {Json} question
 * @param {Context} context
 */
export function isForUser({person}, context) { return !person || !context.userName() || person === context.userName(); }

/** @param {Json} plan */
function planKey(plan) { return `${plan.name} ${plan.finished_at}`; }

/** @param {Context} context */
function storageKey({swarm}) { return `moai-dismissed-plans ${swarm.name}`; }

/**
 * Returns the finished plans that the user has not dismissed. Plans that finished before the first visit do not count.
 * @param {Json[]} plans
 * @param {Context} context
 */
export function newlyFinished(plans, context) {
  const finished = plans.filter((plan) => plan.finished_at);
  const stored = localStorage.getItem(storageKey(context)) ?? JSON.stringify(finished.map(planKey));
  localStorage.setItem(storageKey(context), stored);
  const dismissed = new Set(JSON.parse(stored));
  return finished.filter((plan) => !dismissed.has(planKey(plan)));
}

/**
 * @param {Json} plan
 * @param {Context} context
 */
export function dismissPlan(plan, context) {
  const dismissed = JSON.parse(localStorage.getItem(storageKey(context)) ?? "[]");
  localStorage.setItem(storageKey(context), JSON.stringify([...dismissed, planKey(plan)].slice(-2 * watchLimit)));
  context.refresh();
}

/** @param {Json} plan */
export function planUrl(plan) { return withFilters(url("tasks"), {plan: plan.name}); }

/**
 * @param {Json} plan
 * @param {string} stopped what to call its `dead` tasks
 */
export function planProgress({completed, total, failed, cancelled}, stopped = "failed") {
  const parts =
      [`${completed} of ${total} done`, failed && `${failed} ${stopped}`, cancelled && `${cancelled} cancelled`];
  return parts.filter(Boolean).join(", ");
}

/**
 * Returns the number of votes and messages that wait for the user.
 * @param {Context} context
 */
export async function unreadCounts({swarm, userName, canWrite}) {
  const name = userName();
  if (!name) return {votes: 0, messages: 0};
  const {votes, messages} = await swarm.get(`/agents/${encodeURIComponent(name)}/notice`);
  // If an agent has the user's name, the inbox belongs to that agent.
  const isOwnInbox = messages > 0 && canWrite && (await swarm.agent(name))?.capabilities.includes("person");
  return {votes, messages: isOwnInbox ? messages : 0};
}

/**
 * @param {Overview} overview
 * @param {Context} context
 * @returns {import("./notifications.js").Notice[]}
 */
function notices({questions, failed, plans}, context) {
  const asked = questions.filter((question) => isForUser(question, context)).map((question) => {
    return {
      key: question.id,
      title: `${question.agent_id} has a question`,
      body: question.question,
      href: url("overview")
    };
  });
  const failures = failed.map((task) => {
    return {
      key: task.id,
      title: `Task ${stateLabels[shownState(task)].toLowerCase()}: ${taskName(task)}`,
      body: briefReason(task.reason ?? ""),
      href: url("tasks", task.id)
    };
  });
  const finished = plans.filter((plan) => plan.finished_at).map((plan) => {
    return {key: planKey(plan), title: `Plan finished: ${plan.name}`, body: planProgress(plan), href: planUrl(plan)};
  });
  return [...asked, ...failures, ...finished];
}

export class AttentionWatcher {
  /** @param {Context} context */
  constructor(context) {
    this.context = context;
    /** @type {{keys: Set<string>, total: number, isComplete: boolean} | null} */
    this.previous = null;
    this.isScheduled = false;
    this.isChecking = false;
    this.isStale = false;
    this.ticker = new Worker("/page/ticker.js");
  }

  start() {
    // A hidden tab has no event stream, so it depends on these ticks.
    this.ticker.addEventListener("message", () => this.check());
    void this.check();
  }

  /** Schedules a check. Calls in quick succession share one check. */
  refresh() {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setTimeout(() => {
      this.isScheduled = false;
      void this.check();
    }, 500);
  }

  async check() {
    this.isStale = this.isChecking;
    if (this.isChecking) return;
    this.isChecking = true;
    try {
      const overview = this.context.swarm.get("/overview", {limit: watchLimit});
      this.update(...await Promise.all([overview, unreadCounts(this.context)]));
    } catch (error) {
      // The view reports failed requests, and the next tick tries again.
      if (!(error instanceof Problem)) throw error;
      if (error.status === 401) this.ticker.terminate();
    } finally { this.isChecking = false; }
    if (this.isStale) this.refresh();
  }

  /**
   * @param {Overview} overview
   * @param {{votes: number, messages: number}} unread
   */
  update(overview, unread) {
    const {context, previous} = this;
    const forOthers = overview.questions.filter((question) => !isForUser(question, context)).length;
    const total = overview.open_questions + overview.counts.dead;
    showCounts({...unread, overview: total - forOthers + newlyFinished(overview.plans, context).length + unread.votes});

    const current = notices(overview, context);
    // An old item moves into a truncated list when another item leaves it. That is not a new event.
    if (previous && (previous.isComplete || total >= previous.total)) {
      notify(current.filter(({key}) => !previous.keys.has(key)));
    }
    const keys = new Set([...current.map(({key}) => key), ...overview.questions.map(({id}) => id)]);
    this.previous = {keys, total, isComplete: overview.questions.length + overview.failed.length >= total};
  }
}
