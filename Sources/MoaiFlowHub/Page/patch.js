// Shows the output of `git diff --stat --patch`.
import {grow, muted} from "./components.js";
import {h} from "./dom.js";
import {inline} from "./format.js";

/** The number of lines to color. The rest of a patch is one plain text, which keeps the document small. */
const lineLimit = 3000;

/** @type {Record<string, string>} */
const lineClasses = {
  "+": "added",
  "-": "removed",
  "@": "hunk"
};

/**
 * Returns git's summary, such as "2 files changed, 9 insertions(+)".
 * @param {string} text
 */
export function patchSummary(text) { return text.match(/^ (\d+ files? changed.{0,80})$/m)?.[1] ?? "Files changed"; }

/** @param {string} text one file's part of a patch */
function filePanel(text) {
  const [header, ...lines] = text.replace(/\n$/, "").split(/\r?\n/);
  const paths = header.slice("diff --git ".length);
  const path = paths.slice(2, (paths.length - 1) / 2);
  const firstHunk = lines.findIndex((line) => line.startsWith("@@"));
  const body = firstHunk < 0 ? [] : lines.slice(firstHunk);
  const notes = lines.slice(0, lines.length - body.length).filter((line) => !/^(index|---|\+\+\+) /.test(line));
  const name = grow(h("code", {}, inline(paths === `a/${path} b/${path}` ? path : paths, 1000)));
  const title = h("div", {class: "card-header"}, name, notes.length > 0 && muted(inline(notes.join(", "), 300)));
  const content = body.map((line) => h("span", {class: lineClasses[line.charAt(0)]}, line, "\n"));
  return h("article", {class: "panel patch"}, title, body.length > 0 && h("pre", {}, content));
}

/** @param {string} text */
export function patch(text) {
  const lines = text.slice(Math.max(0, text.search(/^diff --git /m))).split("\n");
  // Only a line feed ends a line of a patch. The `m` flag would let a file's content start a section of its own.
  const parts = lines.slice(0, lineLimit).join("\n").split(/\n(?=diff --git )/);
  const panels = parts.map((part) => part.startsWith("diff --git ") ? filePanel(part) : plain(part));
  const rest = lines.slice(lineLimit).join("\n");
  const remainder = rest && [muted("The rest of this long diff is shown without colors."), plain(rest)];
  return h("div", {class: "stack"}, muted(patchSummary(text)), panels, remainder);
}

/** @param {string} text */
function plain(text) { return h("pre", {class: "code"}, text); }
