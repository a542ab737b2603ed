// Extracts messages, conflicts and other facts from log entries.
import {isRunner, isRunnerKey} from "./runner-records.js";
import {startRun} from "./text-runs.js";

/** Rejections that decide nothing, because the hub or the copy retries the write, or has already applied it. */
const retriedCodes = ["changed_since_planned", "not_validated", "edit_skipped", "unknown_copy"];

/**
 * The messages that an entry sent, on their own or with a task completion.
 * @param {Json} entry
 * @returns {Json[]}
 */
export function sentMessages({message, task, outcome}) {
  return outcome?.refusal ? [] : message?.send ?? task?.complete?.messages ?? [];
}

/**
 * The state of the proposal after an entry. It has no decision while the proposal is open.
 * @param {Json} entry
 * @returns {Json}
 */
export function verdictOf({outcome}) { return outcome?.consensus?.standing ?? outcome?.consensus?.verdict ?? {}; }

/**
 * What an entry did to each key that it wrote.
 * @param {Json} entry
 * @returns {Json[]}
 */
export function writtenKeys(entry) {
  const {keys, task, replica} = entry.outcome ?? {};
  return keys ?? task?.keys ?? replica?.merged ?? verdictOf(entry).keys ?? [];
}

/**
 * The writes that an entry requested, on their own or as the delta of a copy or an offline replica.
 * @param {Json} entry
 * @returns {Json[]}
 */
export function writesOf({writes, replica}) { return writes ?? replica?.delta?.ops ?? []; }

/**
 * The parts at which the merges of an entry had to guess. They have a `state_key` if the entry wrote several keys.
 * @param {Json} entry
 * @returns {Json[]}
 */
export function combinedPartsOf(entry) {
  if (refusalOf(entry)) return [];
  // A task's completion has its guesses only in its outcome.
  const writes = writesOf(entry).length ? writesOf(entry) : writtenKeys(entry);
  return writes.flatMap(({state_key: key, combined = []}) => {
    return combined.map((/** @type {Json} */ part) => ({...part, state_key: writes.length > 1 && key}));
  });
}

/**
 * Why the hub rejected an entry. A rejected delta counts as applied, because it uses up its numbers.
 * @param {Json} entry
 * @returns {Json | undefined}
 */
export function refusalOf({outcome}) { return outcome?.refusal ?? outcome?.replica?.kept; }

/**
 * The keys that an entry wrote or tried to write.
 * @param {Json} entry
 * @returns {string[]}
 */
export function keysOf(entry) {
  const writes = [...writesOf(entry), ...entry.approved_writes ?? []];
  return [...writes, ...writtenKeys(entry), refusalOf(entry) ?? {}].map((item) => item.state_key);
}

/**
 * Returns null unless an entry only types or streams into one text, and has nothing else to report.
 * @param {Json} entry
 */
export function textRunOf(entry) {
  const {writes, revision, appended_at: timestamp, settles} = entry;
  if (writes?.length !== 1 || settles !== undefined || isConflict(entry) || writes[0].combined) return null;
  return startRun({...writes[0], revision, timestamp, version: writtenKeys(entry)[0]?.version});
}

/**
 * The agent that an entry declares offline or back online, and otherwise the entry's author.
 * @param {Json} entry
 * @returns {string}
 */
export function subjectOf({agent, agent_id: author}) { return (agent?.fail ?? agent?.recover)?.agent_id ?? author; }

/** @param {Json} entry */
function isConflict(entry) {
  const refusal = refusalOf(entry);
  if (refusal?.code === "merge_conflict") return refusal.conflict_id !== undefined;
  if (refusal && (entry.writes || entry.replica || entry.copy_id)) return true;
  if (refusal) return ["condition_failed", "reserved", "task_changed"].includes(refusal.code);
  const {decision, applied} = verdictOf(entry);
  if (applied === false || (applied && decision === "timeout")) return true;
  return writtenKeys(entry).some((key) => key.overwrote?.length || key.dropped?.length);
}

/**
 * Whether an entry is bookkeeping that the dashboard does not show, such as a lease renewal or an empty claim.
 * @param {Json} entry
 */
function isRoutine({outcome, journal, agent, task, message, reservation, copies, replica}) {
  if (copies && copies.action !== "reject") return true;
  if (outcome?.refusal) return retriedCodes.includes(outcome.refusal.code);
  if (replica) return "close" in replica || "announce" in replica;
  if (agent) return !(agent.register || agent.unregister || agent.fail || agent.recover);
  if (task) return "renew" in task || ("claim" in task && !outcome?.task?.claimed?.length);
  if (reservation) return !(reservation.reserve || reservation.release || reservation.revoke || reservation.conflict);
  return message ? !message.send : Boolean(journal);
}

/**
 * Whether an entry is a runner's own bookkeeping, such as its budget or its turn to land.
 * @param {Json} entry
 */
function isRunnerRecord(entry) {
  const writes = entry.task?.write ? writtenKeys(entry) : writesOf(entry);
  if (writes.length) return writes.every((write) => isRunnerKey(write.state_key));
  const [message] = entry.message?.send ?? [];
  if (message) return isRunner(message.to) && typeof message.body !== "string" && !message.body?.run;
  return Boolean(entry.agent || entry.reservation) && isRunner(subjectOf(entry));
}

/**
 * @param {Json} entry
 * @param {string} id
 */
function concernsTask({task, outcome}, id) {
  const text = JSON.stringify([task, outcome?.task]);
  // A lease token starts with the task's id and a dot.
  return text.includes(`"${id}"`) || text.includes(`"${id}.`);
}

/**
 * Applies the filters of the log route to a live entry. Routine entries never match.
 * @param {Json} entry
 * @param {Json} filter
 */
export function matchesFilter(entry, {agent, task, key, kind, from, until, hidesRunner}) {
  if (isRoutine(entry) || (hidesRunner && isRunnerRecord(entry))) return false;
  if (agent && entry.agent_id !== agent && subjectOf(entry) !== agent) return false;
  if (task && !concernsTask(entry, task)) return false;
  if (key && !writtenKeys(entry).some((write) => write.state_key === key)) return false;
  if (kind === "message" && !sentMessages(entry).length) return false;
  if (kind === "conflict" && !isConflict(entry)) return false;
  const time = Date.parse(entry.appended_at);
  return !(time < Date.parse(from) || time > Date.parse(until));
}
