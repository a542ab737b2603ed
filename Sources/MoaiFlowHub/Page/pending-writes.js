// Lists the writes and checks of a question or a proposal, as their author submitted them.
import {h} from "./dom.js";
import {firstField, joined, operations} from "./format.js";
import {keyLink} from "./links.js";
import {exactText} from "./value-display.js";

/** The fields of a write that decide whether and how it merges. */
const mergeOptions = ["base", "base_value", "prefer", "same_change", "if_revision"];

/** @param {string} text */
function code(text) { return h("code", {}, exactText(text)); }

/** @param {Json} item */
function describeCheck({path, check}) {
  return [path && [" at ", code(path)], check === 0 ? " must still be absent" : " must be unchanged"];
}

/** @param {Json} edit */
function editItem({op, path, ...operands}) {
  const names = Object.keys(operands);
  const isPlain = names.length === 1 && ["value", "by"].includes(names[0]);
  const value = names.length > 0 && code(JSON.stringify(isPlain ? operands[names[0]] : operands));
  return h("li", {}, code(path ? `${op} ${path}` : op), value && [": ", value]);
}

/** @param {Json} write */
function describeWrite(write) {
  const given = mergeOptions.filter((name) => name in write);
  const options =
      given.length > 0 && [" (", joined(given.map((name) => [name, " ", code(JSON.stringify(write[name]))])), ")"];
  if (write.delete) return " is deleted";
  if (write.edits) return [" is edited", options, ":", h("ul", {class: "writes"}, write.edits.map(editItem))];
  if ("merge" in write || "value" in write)
    return [": ", code(`= ${JSON.stringify(firstField(write, "merge", "value"))}`), options];
  if ("share" in write) return [": the author's share becomes ", code(JSON.stringify(write.share))];
  return [": ", operations(write.ops, Infinity)];
}

/**
 * Everything is shown or one click away, because the user decides on it.
 * @param {Json[]} items writes and checks
 */
export function pendingWrites(items) {
  const lines = items.map((item) => {
    return h("li", {}, keyLink(item.state_key, Infinity), "check" in item ? describeCheck(item) : describeWrite(item));
  });
  return h("ul", {class: "writes"}, lines);
}
