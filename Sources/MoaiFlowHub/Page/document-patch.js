// Shows the patch of a document write, with one row per changed path, list position or run of lines.
import {growingList} from "./components.js";
import {h} from "./dom.js";
import {ending, inline, joined} from "./format.js";
import {textOfRun} from "./text-runs.js";
import {exactText, isText, valueText, wholeValueButton} from "./value-display.js";
import {compareWords} from "./word-diff.js";

/** The longest JSON of a value that is shown within a line. */
const inlineLimit = 80;
/** The most characters to show of the text that a run added or removed. */
const runLimit = 600;

/**
 * Names a part of a document, such as `/todos/2` or `/notes lines 4–6`. The steps of a diff for approval also have
 * IDs and headings, as in `/todos/id=7/done` or `/notes line 4 in “## Setup”`.
 * @param {Json} part a step of a patch, a conflict, or an item of `authors`
 */
export function placeOf({path: indexed, id_path: path = indexed, index, line, line_count: lineCount, section}) {
  const lines = lineCount > 1 ? `lines ${line}–${line + lineCount - 1}` : `line ${line}`;
  const names =
      [index === undefined ? path : `${path}/${index}`, line !== undefined && lines, section && `in “${section}”`];
  return names.filter(Boolean).join(" ") || "the whole value";
}

/**
 * Names the first few parts, for a sentence.
 * @param {Json[]} parts
 * @param {number} [total] if `parts` has only the first ones
 */
export function listPlaces(parts, total = parts.length) {
  // Several text steps can change one text.
  const places = parts.filter((part, index) => part.at === undefined || part.path !== parts[index - 1]?.path);
  const names = places.slice(0, 3).map((part) => h("code", {}, inline(placeOf(part), 60)));
  const rest = total - (parts.length - places.length) - names.length;
  return [joined(names), rest > 0 && ` and ${rest.toLocaleString("en")} more`];
}

/**
 * The removed version above the added one.
 * @param {string | undefined} before
 * @param {string | undefined} after
 */
export function textChange(before, after) {
  const sides = [{name: "removed", text: before}, {name: "added", text: after}].filter(({text}) => text);
  const excerpts = compareWords(sides.map(({text}) => text ?? ""));
  const blocks = sides.map(({name, text}, position) => {
    const {content, isCut} = excerpts[position];
    const whole = isCut && wholeValueButton("Show all", name === "added" ? "New version" : "Old version", text);
    return h("div", {class: name}, h("span", {class: "lines"}, content), whole);
  });
  return h("div", {class: "text-change"}, blocks);
}

/**
 * The text that a run of typing or streaming removed and added. A long text shows its end, where it grows.
 * @param {import("./text-runs.js").TextRun} run
 */
export function runChange(run) {
  const blocks = Object.entries(textOfRun(run)).filter(([, text]) => text).map(([name, whole]) => {
    const text = String(whole);
    const title = name === "added" ? "Added text" : "Removed text";
    const all = text.length > runLimit && wholeValueButton("Show all", title, text);
    return h("div", {class: name}, h("span", {class: "lines"}, ending(text, runLimit).replaceAll("\r\n", "\n")), all);
  });
  return h("ul", {class: "diff"}, h("li", {}, h("div", {class: "text-change"}, blocks)));
}

/** @param {Json} step */
function stepRow(step) {
  const isSplice = step.index !== undefined || step.line !== undefined;
  const sides = [step.old, step.new].map((side) => isSplice && !side?.length ? undefined : side);
  const [before, after] = sides.map((side) => {
    return step.index === undefined ? JSON.stringify(side) : JSON.stringify(side)?.slice(1, -1);
  });
  const name = h("span", {class: "path"}, exactText(placeOf(step)));
  if (step.line !== undefined || sides.some(isText) || [before, after].some((json) => json?.length > inlineLimit)) {
    const [removed, added] = sides.map((side) => side === undefined ? side : valueText(side));
    return h("li", {}, name, textChange(removed, added));
  }
  const [removed, added] = [before && h("del", {}, exactText(before)), after && h("ins", {}, exactText(after))];
  return h("li", {}, name, ": ", joined([removed, added], " → "), !added && " (removed)", !removed && " (added)");
}

/**
 * @param {Json[]} steps
 * @param {number} first the number of steps to show before the user asks for more
 */
export function documentPatch(steps, first) { return growingList(h("ul", {class: "diff"}), steps, stepRow, first); }
