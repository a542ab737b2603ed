// Describes log entries as sentences.
import {combinedParts} from "./combined.js";
import {avatar, rows, sentence} from "./components.js";
import {inline, joined, plural, time} from "./format.js";
import {agentLink, link, url} from "./links.js";
import {combinedPartsOf, refusalOf, subjectOf, verdictOf, writesOf, writtenKeys} from "./log-entries.js";
import {reservedItems} from "./reservations.js";
import {revertButton} from "./rewind.js";
import {briefReason, hasGivenUp, isRunner} from "./runner-records.js";
import {taskLink, taskTitle} from "./task-labels.js";
import {isLongRun} from "./text-runs.js";
import {describeChecks, describeCopyEdit, describeDecision, describeFailedCheck, describeMergeConflict, describeRejectedEdit, describeSettlement, describeTextRun, describeWrites, runExcerpt} from "./writes.js";

/** @type {Record<string, string>} */
const agentEvents = {
  register: " joined",
  unregister: " left",
  fail: " went offline",
  recover: " is back online"
};

/** @type {Record<string, string>} */
const taskVerbs = {
  take: "claimed",
  change: "edited",
  release: "released",
  requeue: "retried",
  cancel: "cancelled",
  unassign: "unassigned"
};

/**
 * @param {Json} entry
 * @param {Context} context
 * @returns {Child}
 */
function describeTask({agent_id: author, task: command, outcome, summary}, {records}) {
  /** @type {(id: string, fallback?: Json) => Child} */
  const named = (id, fallback) => {
    const task = id ? records.get("tasks", id) : null;
    return task ? taskLink(task, 80) : link(url("tasks", id), inline(fallback ? taskTitle(fallback) : "a task", 80));
  };
  /** @type {Json[]} */
  const claimed = outcome?.task?.claimed ?? [];
  if (command.create) return ["added ", named(outcome?.task?.created, command.create)];
  if (command.begin) return ["started ", named(claimed[0]?.id, command.begin)];
  if (command.plan) return `added a plan with ${plural(command.plan.length, "task")}`;
  if (command.claim) {
    const more = claimed.length > 3 && ` and ${claimed.length - 3} more`;
    return ["claimed ", joined(claimed.slice(0, 3).map(({id}) => named(id))), more];
  }
  if (command.complete) {
    const {lease, result} = command.complete;
    const task = named(lease.split(".")[0]);
    if (isRunner(author) && result?.commit) return ["landed ", task, " on ", inline(result.branch, 60)];
    if (isRunner(author) && result?.no_change) return ["needed no change for ", task, ": ", inline(result.no_change)];
    return ["completed ", task, result !== undefined && [": ", inline(result, 100)]];
  }
  if (command.fail) {
    const {lease, reason} = command.fail;
    const verb = hasGivenUp(reason) ? "gave up on " : "failed ";
    return [verb, named(lease.split(".")[0]), ": ", inline(briefReason(reason), 120)];
  }
  if (command.note) return ["added a note to ", named(command.note), ": ", inline(command.text, 120)];
  if (command.write) return ["wrote ", inline(summary, 100)];
  const kind = Object.keys(taskVerbs).find((name) => name in command);
  if (!kind) return inline(summary);
  const target = command[kind].lease ?? command[kind];
  return [taskVerbs[kind], " ", named(String(target).split(".")[0])];
}

/**
 * @param {Json} entry
 * @param {Context} context
 * @returns {Child}
 */
function describeQuestion({agent_id: author, question: command, approved_writes: writes}, {records}) {
  const {ask, answer, withdraw, settle} = command;
  if (ask) return [agentLink(author), " asked: ", inline(ask.question, 120)];
  const id = answer ?? withdraw ?? settle;
  const question = link(url("questions", id), inline(records.get("questions", id)?.question ?? "a question", 80));
  const effect = writes && [" · ", writes.length ? ["The change ", describeWrites(writes)] : "Nothing was written"];
  if (answer) return [agentLink(author), " answered “", inline(command.with, 80), "” to ", question, effect];
  return withdraw ? [agentLink(author), " withdrew ", question] : ["Question timed out: ", question, effect];
}

/**
 * @param {Json} entry
 * @param {Context} context
 * @returns {Child}
 */
function describeVote(entry, {records}) {
  const {propose, vote, settle, decide} = entry.consensus;
  const author = agentLink(entry.agent_id);
  if (propose) {
    return [
      author, " proposed ",
      link(url("votes", entry.outcome?.consensus?.proposed ?? ""), inline(propose.proposal.body, 100))
    ];
  }
  const id = vote?.proposal ?? settle ?? decide.proposal;
  const proposal = link(url("votes", id), inline(records.get("proposals", id)?.body ?? "a proposal", 80));
  const decision = describeDecision(verdictOf(entry));
  if (!vote) return ["Voting ended on ", proposal, decision && [" · ", decision]];
  const choice = vote.option === undefined ? vote.vote : ["for “", inline(vote.option, 60), "” on"];
  return [
    author, vote.vote === "abstain" ? " abstained on " : [" voted ", choice, " "], proposal,
    decision && [" · ", decision]
  ];
}

/**
 * Describes a reservation or an edit that another agent's reservation prevented.
 * @param {Json} conflict
 */
export function describeDenial({what, agent_id: holder, purpose}) {
  const [item] = reservedItems({names: [what]});
  return [
    inline(item, 120), ", which ", agentLink(holder), " has reserved", purpose && [" for “", inline(purpose, 80), "”"]
  ];
}

/**
 * Describes what the author of an entry did, without the author's name.
 * @param {Json} entry
 * @param {Context} context
 * @returns {Child}
 */
function describeAction(entry, context) {
  const {reservation, rewind, textRun} = entry;
  if (isLongRun(entry)) return describeTextRun(textRun);
  if (reservation?.conflict) return ["was denied ", describeDenial(reservation.conflict)];
  const refusal = refusalOf(entry);
  if (refusal?.code === "merge_conflict") return describeMergeConflict(entry);
  if (refusal?.code === "check_failed") return describeFailedCheck(refusal);
  if (refusal && (entry.copy_id || entry.replica?.delta)) return describeRejectedEdit(entry);
  if (refusal) return ["had a request refused: ", inline(refusal.detail, 160)];
  if (entry.settles !== undefined) return describeSettlement(entry);
  if (entry.task) return describeTask(entry, context);
  if (entry.message) {
    const [{to, body}] = entry.message.send;
    const run =
        isRunner(to) && typeof body?.run === "string" && link(url("runs", body.run), "attempt ", inline(body.run, 20));
    if (run && body.stop === true) return ["asked to stop ", run];
    if (run && typeof body.text === "string") return ["messaged the agent of ", run, ": ", inline(body.text, 100)];
    return ["messaged ", to === "*" ? "everyone" : agentLink(to), ": ", inline(body, 100)];
  }
  if (reservation?.reserve) return ["reserved ", inline(reservedItems(reservation.reserve).join(", "), 100)];
  if (reservation) return reservation.revoke ? "released another agent's reservation" : "released a reservation";
  if (rewind?.agent_id) return ["reverted writes by ", agentLink(rewind.agent_id)];
  if (rewind) return `reverted revision ${rewind.revision}`;
  if (entry.settings) return "changed the swarm's settings";
  const writes = writesOf(entry);
  if (!writes.length) return inline(entry.summary);
  // The key may not show this write, so the sentence alone could mislead.
  const conflict =
      writtenKeys(entry).some((key) => key.overwrote?.length) && [" · ", link(url("conflicts"), "Conflict")];
  const excerpt = textRun?.edits[0].at !== undefined && runExcerpt(textRun);
  return [entry.copy_id ? describeCopyEdit(writes[0]) : describeWrites(writes), excerpt, conflict];
}

/**
 * @param {Json} entry
 * @param {Context} context
 * @returns {Child}
 */
function describeEntry(entry, context) {
  if (!entry.outcome?.refusal) {
    if (entry.question) return describeQuestion(entry, context);
    if (entry.consensus) return describeVote(entry, context);
    const event = Object.keys(agentEvents).find((name) => entry.agent?.[name]);
    if (event) return [agentLink(entry.agent[event].agent_id ?? entry.agent_id), agentEvents[event]];
  }
  return [agentLink(entry.agent_id), " ", describeAction(entry, context)];
}

/**
 * @param {Json[]} entries
 * @param {Context} context
 * @param {{canRevert?: boolean}} [settings]
 */
export function activityList(entries, context, settings = {}) {
  const items = entries.map((entry) => {
    const hasWritten = writesOf(entry).length > 0 && !refusalOf(entry);
    const revert = settings.canRevert && hasWritten && revertButton(entry, context);
    const parts = combinedPartsOf(entry);
    // The list is drawn once, so that it stays expanded.
    const combined = parts.length > 0 && context.memo(`combined ${entry.revision}`, () => combinedParts(parts));
    const checks = entry.checks?.length > 0 && !refusalOf(entry) && [" · ", describeChecks(entry.checks)];
    const text = sentence(describeEntry(entry, context), checks, combined);
    return [avatar(subjectOf(entry)), text, revert, time(entry.appended_at)];
  });
  return items.length > 0 && rows(items);
}
