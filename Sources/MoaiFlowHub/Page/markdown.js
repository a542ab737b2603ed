// Renders the block structure of Markdown as DOM nodes. HTML in the source stays text.
//
// Each nesting level reads a line once and the depth is limited, so the time is linear in the size of the input.
import {h} from "./dom.js";
import {renderInline} from "./markdown-inline.js";

const maximumDepth = 8;
/** Text beyond this length is shown unformatted, which limits the number of elements. */
const maximumLength = 50_000;

const fence = /^ {0,3}(`{3,}|~{3,})/;
const heading = /^ {0,3}(#{1,6}) /;
const quote = /^ {0,3}> ?/;
const listMarker = /^( {0,3})([-*+]|\d{1,9}[.)]) {1,4}/;
const checkbox = /^\[([ xX])\] /;

/** @typedef {{node: Node, end: number}} Block `end` is the index of the first line after the block */

/** @param {string} line */
function indentation(line) { return line.length - line.trimStart().length; }

/** @param {string} line */
function isRule(line) { return /^(-{3,}|\*{3,}|_{3,})$/.test(line.replaceAll(" ", "")); }

/** @param {string} line */
function isFence(line) {
  const match = fence.exec(line);
  return match !== null && !line.includes("`", match[0].length);
}

/** @param {string} line */
function startsBlock(line) {
  return isFence(line) || heading.test(line) || quote.test(line) || listMarker.test(line) || isRule(line);
}

/**
 * Returns the index of the first line from `start` on that fails the test.
 * @param {string[]} lines
 * @param {number} start
 * @param {(line: string) => boolean} test
 */
function skipWhile(lines, start, test) {
  let end = start;
  while (end < lines.length && test(lines[end])) end += 1;
  return end;
}

/**
 * @param {string[]} lines
 * @param {number} start
 * @returns {Block}
 */
function readFencedCode(lines, start) {
  const marker = fence.exec(lines[start])?.[1] ?? "";
  const isClosing = (/** @type {string} */ line) => line.trim().startsWith(marker) && /^[`~]+$/.test(line.trim());
  const end = skipWhile(lines, start + 1, (line) => !isClosing(line));
  return {node: h("pre", {class: "code"}, lines.slice(start + 1, end).join("\n")), end: end + 1};
}

/**
 * @param {string[]} lines the item's lines, without the marker and the indentation
 * @param {number} depth
 */
function renderItem([first, ...rest], depth) {
  const mark = checkbox.exec(first);
  if (!mark) return h("li", {}, renderBlocks([first, ...rest], depth));
  const isChecked = mark[1] !== " ";
  const box =
      h("input", {type: "checkbox", disabled: true, checked: isChecked, "aria-label": isChecked ? "Done" : "To do"});
  return h("li", {class: "checklist-item"}, box, renderBlocks([first.slice(mark[0].length), ...rest], depth));
}

/**
 * @param {string[]} lines
 * @param {number} start
 * @param {number} depth
 * @returns {Block}
 */
function readList(lines, start, depth) {
  const isNumbered = (/** @type {string} */ line) => /^ *\d/.test(line);
  const isOrdered = isNumbered(lines[start]);
  const list = isOrdered ? h("ol", {start: parseInt(lines[start], 10)}) : h("ul");
  let index = start;
  while (index < lines.length) {
    const marker = listMarker.exec(lines[index]);
    if (!marker || isNumbered(lines[index]) !== isOrdered || isRule(lines[index])) break;
    const width = marker[0].length;
    const end = skipWhile(lines, index + 1, (line) => !line.trim() || indentation(line) >= marker[1].length + 2);
    const rest = lines.slice(index + 1, end).map((line) => line.slice(Math.min(width, indentation(line))));
    list.append(renderItem([lines[index].slice(width), ...rest], depth + 1));
    index = end;
  }
  return {node: list, end: index};
}

/**
 * @param {string[]} lines
 * @param {number} start a line that is not blank
 * @param {number} depth
 * @returns {Block}
 */
function readBlock(lines, start, depth) {
  const line = lines[start];
  if (isFence(line)) return readFencedCode(lines, start);
  if (isRule(line)) return {node: h("hr"), end: start + 1};
  const hashes = heading.exec(line);
  if (hashes) {
    // The view itself uses h1 and h2.
    const name = /** @type {const} */ (["h3", "h4", "h5"])[hashes[1].length - 1] ?? "h6";
    return {node: h(name, {}, renderInline(line.slice(hashes[0].length))), end: start + 1};
  }
  if (depth < maximumDepth && quote.test(line)) {
    const end = skipWhile(lines, start, (next) => quote.test(next));
    const quoted = lines.slice(start, end).map((next) => next.replace(quote, ""));
    return {node: h("blockquote", {}, renderBlocks(quoted, depth + 1)), end};
  }
  if (depth < maximumDepth && listMarker.test(line)) return readList(lines, start, depth);
  if (line.startsWith("    ")) {
    const end = skipWhile(lines, start, (next) => next.startsWith("    "));
    return {node: h("pre", {class: "code"}, lines.slice(start, end).map((next) => next.slice(4)).join("\n")), end};
  }
  const end = skipWhile(lines, start + 1, (next) => next.trim() !== "" && !startsBlock(next));
  return {node: h("p", {}, renderInline(lines.slice(start, end).join("\n"))), end};
}

/**
 * @param {string[]} lines
 * @param {number} depth
 * @returns {Node[]}
 */
function renderBlocks(lines, depth) {
  const nodes = [];
  const isBlank = (/** @type {string} */ line) => !line.trim();
  let index = skipWhile(lines, 0, isBlank);
  while (index < lines.length) {
    const {node, end} = readBlock(lines, index, depth);
    nodes.push(node);
    index = skipWhile(lines, end, isBlank);
  }
  return nodes;
}

/** @param {string} source */
export function markdown(source) {
  const lines = source.slice(0, maximumLength).split(/\r\n?|\n/);
  const expanded = lines.map((line) => line.replace(/^\t+/, (tabs) => "    ".repeat(tabs.length)));
  const rest = source.length > maximumLength && h("pre", {class: "text"}, source.slice(maximumLength));
  return h("div", {class: "markdown"}, renderBlocks(expanded, 0), rest);
}
