// A textarea turns every line ending into a line feed. These functions give an edited text its endings back.
import {matchItems} from "./sequence-diff.js";

const lineEnding = /\r\n?|\n/g;

/**
 * The text as a textarea holds it.
 * @param {string} text
 */
export function withLineFeeds(text) { return text.replace(lineEnding, "\n"); }

/**
 * An unchanged or reworded line keeps its ending. An added line gets the original's usual ending.
 * @param {string} edited
 * @param {string} original
 */
export function restoreLineEndings(edited, original) {
  if (!original.includes("\r")) return edited;
  /** @type {string[]} */
  const endings = original.match(lineEnding) ?? [];
  const total = (/** @type {string} */ kind) => endings.filter((ending) => ending === kind).length;
  const usual = total("\r\n") > total("\n") ? "\r\n" : "\n";
  const lines = edited.split("\n");
  const origins = matchItems(original.split(lineEnding), lines);
  const matched = new Set(origins);
  let next = 0;
  const restored = lines.map((line, index) => {
    let origin = origins[index];
    if (origin < 0 && !matched.has(next)) origin = next;
    if (origin >= 0) next = origin + 1;
    return index < lines.length - 1 ? line + (endings[origin] ?? usual) : line;
  });
  return restored.join("");
}
