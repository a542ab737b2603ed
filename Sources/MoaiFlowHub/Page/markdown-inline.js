// Renders inline Markdown as DOM nodes: code, emphasis, strikethrough, and http or https links.
//
// The text is read once from left to right, with a stack of limited depth for the open delimiters.
import {h} from "./dom.js";

const maximumDepth = 12;

/** An escape, a run of backticks, a delimiter, a bracket, a URL in angle brackets, or a bare URL. */
const tokenPattern = /\\[!-\/:-@\[-`{-~]|`+|\*+|_+|~~|!?\[|\]|<https?:\/\/[^\s<>]+>|\bhttps?:\/\/[^\s<>`\[\]]+/;
/** The target of a link, with at most one level of parentheses in the URL and an optional title. */
const targetPattern = /\((https?:\/\/(?:[^\s()]|\([^\s()]*\))+)(?: "[^"\n]*")?\)/iy;

/** @typedef {{delimiter: string, children: Child[]}} Frame an open delimiter and the content after it */

/**
 * Returns null unless the address is a valid http or https URL.
 * @param {string} address
 * @param {Child} content
 */
function externalLink(address, content) {
  try {
    const {href, protocol} = new URL(address);
    if (protocol !== "http:" && protocol !== "https:") return null;
    return h("a", {href, title: href, target: "_blank", rel: "noopener noreferrer"}, content);
  } catch { return null; }
}

/**
 * Removes the punctuation that follows a bare URL in a sentence.
 * @param {string} address
 */
function trimUrl(address) {
  let unmatched = address.split(")").length - address.split("(").length;
  let end = address.length;
  while (".,;:!?*_~'\"".includes(address[end - 1]) || (address[end - 1] === ")" && unmatched-- > 0)) end -= 1;
  return address.slice(0, end);
}

/**
 * Maps the position of each run of backticks to the position of the next run of the same length.
 * @param {string} text
 */
function pairBackticks(text) {
  /** @type {Map<number, number>} */
  const next = new Map();
  /** @type {Map<number, number>} */
  const lastOfLength = new Map();
  for (const run of text.matchAll(/`+/g)) {
    const previous = lastOfLength.get(run[0].length);
    if (previous !== undefined) next.set(previous, run.index ?? 0);
    lastOfLength.set(run[0].length, run.index ?? 0);
  }
  return next;
}

/**
 * @param {string} delimiter
 * @param {Child[]} children
 */
function emphasize(delimiter, children) {
  if (delimiter === "~~") return h("s", {}, children);
  if (delimiter.length === 1) return h("em", {}, children);
  return h("strong", {}, delimiter.length === 2 ? children : h("em", {}, children));
}

class InlineParser {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
    this.position = 0;
    this.closingBackticks = pairBackticks(text);
    /** @type {Frame[]} */
    this.stack = [{delimiter: "", children: []}];
  }

  parse() {
    const tokens = new RegExp(tokenPattern, "gi");
    for (let match = tokens.exec(this.text); match; match = tokens.exec(this.text)) {
      this.add(this.text.slice(this.position, match.index));
      this.position = tokens.lastIndex;
      this.readToken(match[0], match.index);
      tokens.lastIndex = this.position;
    }
    this.add(this.text.slice(this.position));
    return this.closeFrame(0).children;
  }

  /** @param {Child} child */
  add(child) {
    const {children} = this.stack[this.stack.length - 1];
    const last = children.length - 1;
    if (typeof child === "string" && typeof children[last] === "string") {
      children[last] += child;
    } else {
      children.push(child);
    }
  }

  /** @param {string} delimiter */
  openFrame(delimiter) {
    if (this.stack.length > maximumDepth) return this.add(delimiter);
    this.stack.push({delimiter, children: []});
  }

  /**
   * Removes a frame from the stack. Delimiters that were opened after it become plain text.
   * @param {number} index
   */
  closeFrame(index) {
    for (const {delimiter, children} of this.stack.splice(index + 1)) {
      for (const child of [delimiter, ...children]) this.add(child);
    }
    return this.stack.splice(index)[0];
  }

  /** @param {string} delimiter */
  findFrame(delimiter) { return this.stack.map((frame) => frame.delimiter).lastIndexOf(delimiter); }

  /**
   * @param {string} token
   * @param {number} start
   */
  readToken(token, start) {
    if (token[0] === "\\") return this.add(token[1]);
    if (token[0] === "`") return this.readCode(token, start);
    if (token[0] === "<") return this.add(externalLink(token.slice(1, -1), token.slice(1, -1)) ?? token);
    // An image becomes a link, so that showing a task never loads anything.
    if (token === "[" || token === "![") return this.openFrame(token);
    if (token === "]") return this.readLink();
    if ("*_~".includes(token[0])) return this.readDelimiter(token, start);
    const address = trimUrl(token);
    this.position = start + address.length;
    this.add(externalLink(address, address) ?? address);
  }

  /**
   * @param {string} backticks
   * @param {number} start
   */
  readCode(backticks, start) {
    const end = this.closingBackticks.get(start);
    if (end === undefined) return this.add(backticks);
    this.add(h("code", {}, this.text.slice(this.position, end)));
    this.position = end + backticks.length;
  }

  readLink() {
    const index = Math.max(this.findFrame("["), this.findFrame("!["));
    if (index < 0) return this.add("]");
    targetPattern.lastIndex = this.position;
    const target = targetPattern.exec(this.text);
    const element = target && externalLink(target[1], null);
    if (!target || !element) {
      // The brackets are plain text, and emphasis that was opened between them stays open.
      const inner = this.stack.splice(index + 1);
      const {delimiter, children} = this.closeFrame(index);
      for (const child of [delimiter, ...children]) this.add(child);
      this.stack.push(...inner);
      return this.add("]");
    }
    const label = h("span", {}, this.closeFrame(index).children);
    for (const nested of label.querySelectorAll("a")) nested.replaceWith(nested.textContent ?? "");
    element.append(label.textContent ? label : element.href);
    this.position += target[0].length;
    this.add(element);
    // Links cannot be nested, so earlier brackets cannot start one any more.
    for (const frame of this.stack.filter(({delimiter}) => delimiter.endsWith("["))) {
      frame.children = [frame.delimiter, ...frame.children];
      frame.delimiter = "";
    }
  }

  /**
   * @param {string} delimiter
   * @param {number} start
   */
  readDelimiter(delimiter, start) {
    const before = this.text[start - 1] ?? " ";
    const after = this.text[this.position] ?? " ";
    // Names such as snake_case, and patterns such as src/*.ts or **/*.js, are not emphasis.
    const word = /[\p{L}\p{N}]/u;
    const canOpen = !/[\s\/.]/.test(after) && before !== "/" && !(delimiter[0] === "_" && word.test(before));
    const canClose = !/[\s\/]/.test(before) && !(delimiter[0] === "_" && word.test(after));
    const innermost = this.stack[this.stack.length - 1].delimiter;
    if (canClose && delimiter.length === 3 && innermost[0] === delimiter[0] && innermost.length < 3) {
      // Three characters close two frames, as in **bold *and italic***.
      this.add(emphasize(innermost, this.closeFrame(this.stack.length - 1).children));
      this.position = start + innermost.length;
      return;
    }
    const index = canClose ? this.findFrame(delimiter) : -1;
    if (index > 0) return this.add(emphasize(delimiter, this.closeFrame(index).children));
    return canOpen && delimiter.length <= 3 ? this.openFrame(delimiter) : this.add(delimiter);
  }
}

/** @param {string} text */
export function renderInline(text) { return new InlineParser(text).parse(); }
