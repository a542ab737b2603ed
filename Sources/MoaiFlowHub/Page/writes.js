// Describes state writes, and the decisions that cause them.
import {h} from "./dom.js";
import {inline, joined, operations} from "./format.js";
import {keyLink} from "./links.js";

/**
 * Summarizes writes that have happened.
 * @param {Json[]} writes
 */
export function describeWrites(writes) {
  const shown = writes.slice(0, 3).map((write) => {
    const verb = write.delete || write.deleted ? "deleted " : "wrote ";
    return [verb, keyLink(write.state_key, 60), write.ops && [": ", operations(write.ops.slice(0, 5), 100)]];
  });
  return [joined(shown), writes.length > 3 && ` and ${writes.length - 3} more`];
}

/**
 * Lists the writes that an answer or an approval would make. Nothing is shortened, because the user decides on them.
 * @param {Json[]} writes
 */
export function pendingWrites(writes) {
  const items = writes.map((write) => {
    const effect = write.delete ? " is deleted" : [": ", operations(write.ops, Infinity)];
    return h("li", {}, keyLink(write.state_key, Infinity), effect);
  });
  return h("ul", {class: "writes"}, items);
}

/** @type {Record<string, string>} */
export const decisionLabels = {
  approved: "Approved",
  rejected: "Rejected",
  timeout: "Timed out"
};

/**
 * Describes the decision on a proposal and what it wrote. Returns null while the proposal is open.
 * @param {Json} verdict
 */
export function describeDecision({decision, applied, reason, keys}) {
  if (!decision) return null;
  /** @type {Json[]} */
  const written = keys ?? [];
  const writes = written.map((key) => ({state_key: key.state_key, deleted: !key.version}));
  let effect = /** @type {Child} */ (null);
  if (applied !== undefined) effect = applied ? ", and its writes were applied" : ", but nothing was written";
  if (writes.length) effect = [", and ", describeWrites(writes)];
  return [decisionLabels[decision] ?? decision, effect, reason && [": ", inline(reason, 300)]];
}
