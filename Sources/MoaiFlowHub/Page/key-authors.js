// Names the author of each part of a state value.
import {muted, section, table} from "./components.js";
import {placeOf} from "./document-patch.js";
import {h} from "./dom.js";
import {firstField, inline, plural, time} from "./format.js";
import {agentLink} from "./links.js";

export const authorsTitle = "Who wrote which part";

/**
 * Why a value lost against another.
 * @type {Record<string, string>}
 */
const lossReasons = {
  earlier_time: "lost to a later concurrent write",
  smaller_name: "lost a tie, decided by agent name",
  smaller_value: "lost a tie, decided by value",
  overwritten: "overwritten",
  removed: "removed",
  rewound: "reverted"
};

/**
 * The top-level parts, with the values that they replaced.
 * @param {Json[]} parts
 */
function partsTable(parts) {
  const cells = parts.slice(0, 200).map((part) => {
    const {shown} = part;
    /** @type {Json[]} */
    const lost = part.lost ?? [];
    const losses = lost.slice(0, 3).map(({value, agent_id: agent, rule}) => {
      return h("div", {}, h("del", {}, inline(value, 60)), " by ", agentLink(agent), ` (${lossReasons[rule] ?? rule})`);
    });
    const name = inline(firstField({whole: "Whole value", ...part}, "field", "element", "agent_id", "whole"), 60);
    const value = shown && h("code", {}, inline(firstField(shown, "value", "share"), 100));
    return [name, value, shown && [agentLink(shown.agent_id), " ", time(shown.timestamp)], losses];
  });
  return table(["Part", "Value", "Written by", "Replaced values"], cells);
}

/**
 * @param {any} value
 * @param {string} path a JSON Pointer, in which `id=VALUE` selects an item of a list
 */
function valueAt(value, path) {
  for (const segment of path.split("/").slice(1)) {
    const name = segment.replaceAll("~1", "/").replaceAll("~0", "~");
    const isSelected = (/** @type {any} */ item) => `id=${item?.id?.rawJSON ?? item?.id}` === name;
    value = Array.isArray(value) && name.startsWith("id=") ? value.find(isSelected) : value?.[name];
  }
  return value;
}

/**
 * The paths and runs of lines in a document.
 * @param {Json[]} authors
 * @param {any} document
 */
function authorsTable(authors, document) {
  /** @type {Map<string, string[]>} */
  const texts = new Map();
  const cells = authors.map((part) => {
    let value = valueAt(document, part.path);
    if (part.line !== undefined && typeof value === "string") {
      const lines = texts.get(part.path) ?? value.split("\n");
      texts.set(part.path, lines);
      value = lines.slice(part.line - 1, part.line - 1 + part.line_count).join("\n");
    }
    const author = [agentLink(part.agent_id), " ", time(part.timestamp)];
    return [inline(placeOf(part), 60), h("code", {}, inline(value, 100)), author];
  });
  return table(["Part", "Value", "Written by"], cells);
}

/** @param {Json | null} explanation */
export function keyAuthors(explanation) {
  if (!explanation) return null;
  /** @type {Record<string, Json[]>} */
  const {parts = [], authors = []} = explanation;
  const depth = explanation.crdt_type === "map" ? 1 : 0;
  const isDetailed = authors.some(({path, line}) => line !== undefined || path.split("/").length > depth + 1);
  if (!isDetailed) return parts.length > 0 && section(authorsTitle, partsTable(parts));
  const unlisted = explanation.author_count - authors.length;
  const replaced = parts.filter(({lost}) => lost?.length);
  return section(
      authorsTitle, authorsTable(authors, explanation.reading?.value),
      unlisted > 0 && muted(`and ${plural(unlisted, "more part")}`),
      replaced.length > 0 && h("details", {}, h("summary", {}, "Replaced values"), partsTable(replaced)));
}
