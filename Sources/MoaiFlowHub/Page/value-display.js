// Shows a state value of any size. A long value is cut, and opens whole in a dialog.
import {button} from "./components.js";
import {openDialog} from "./dialog.js";
import {h} from "./dom.js";
import {jsonStart, truncate} from "./format.js";

/** The most characters of a value in a view, which lays them out again after each change. */
const previewLimit = 20_000;
/** The most characters of a text that is shown within a line. */
const exactLimit = 200;
/** The characters in one piece of a whole value. The browser lays out only the pieces that are in sight. */
const pieceLength = 10_000;
/** The characters of JSON above which a value is too slow to edit in a text field, or to explain after each change. */
const largeValue = 1_000_000;

/** @param {any} value */
export function isLarge(value) { return jsonStart(value, largeValue).length > largeValue; }

/**
 * Whether a value is shown and edited as plain text.
 * @param {any} value
 */
export function isText(value) { return typeof value === "string" && value.includes("\n"); }

/**
 * A string as it is, and any other value as JSON.
 * @param {any} value
 * @returns {string}
 */
export function valueText(value) { return typeof value === "string" ? value : JSON.stringify(value, null, 2); }

/**
 * Unlike a selection, the copy has the original line endings and invisible characters.
 * @param {string} text
 */
async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // The clipboard API needs HTTPS or a localhost address.
    const supply = (/** @type {ClipboardEvent} */ event) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", supply);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", supply);
    return isCopied;
  }
}

/** @param {string} text */
function pieces(text) {
  const found = [];
  for (let start = 0; start < text.length;) {
    const piece = text.slice(start, start + pieceLength).replace(/[\ud800-\udbff]$/, "");
    const length = piece.lastIndexOf("\n") + 1 || piece.length || 1;
    found.push(h("span", {class: text.length > pieceLength && "piece"}, text.slice(start, start + length)));
    start += length;
  }
  return found;
}

/**
 * A button that opens a whole value in a dialog, from which it can be copied.
 * @param {string} label
 * @param {string} title
 * @param {any} value
 */
export function wholeValueButton(label, title, value) {
  const open = () => {
    const text = valueText(value);
    const confirm = h("button", {class: "primary"}, "Copy");
    const submit = async () => {
      confirm.textContent = await copy(text) ? "Copied" : "Could not copy";
    };
    const body = h("pre", {class: "code whole", tabindex: 0}, pieces(text.replaceAll("\r\n", "\n")));
    openDialog(title, body, {confirm, submit, dismiss: "Close", isWide: true});
  };
  return button(label, open, {class: "link"});
}

/**
 * Unlike `inline`, it keeps whitespace, and a long text opens whole in a dialog.
 * @param {string} text
 */
export function exactText(text) {
  const whole = text.length > exactLimit && [" ", wholeValueButton("Show all", "Whole text", text)];
  return [h("span", {class: "isolate exact"}, truncate(text, exactLimit)), whole];
}

/** @param {any} value */
export function valueBlock(value) {
  const text = valueText(value).replaceAll("\r\n", "\n");
  const style = typeof value === "string" && !isText(value) ? "text" : "code";
  return [
    h("pre", {class: style}, truncate(text, previewLimit)),
    text.length > previewLimit && wholeValueButton("Show the whole value", "Whole value", value),
  ];
}
