// Creates elements. Strings only ever become text nodes, so text from agents cannot become markup.

/** Characters that are invisible or change the text direction. Emoji joiners are allowed. */
const invisible =
    /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/** @param {string} character */
function hex(character) { return character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0"); }

/**
 * Replaces invisible characters with their code points.
 * @param {string} text
 */
export function visible(text) { return text.replace(invisible, (character) => `⟦U+${hex(character)}⟧`); }

/**
 * Formats a value for editing. Invisible characters become JSON escapes, so saving does not change them.
 * @param {any} value
 */
export function editableJson(value) {
  return JSON.stringify(value, null, 2).replace(invisible, (character) => `\\u${hex(character)}`);
}

/**
 * Flattens children into nodes, and drops null, undefined, false and "".
 * @param {Child[]} children
 * @returns {Node[]}
 */
export function toNodes(children) {
  return children.flatMap((child) => {
    if (Array.isArray(child)) return toNodes(child);
    if (child instanceof Node) return [child];
    return child || child === 0 ? [new Text(visible(String(child)))] : [];
  });
}

/**
 * Replaces the children of an element.
 * @param {Element} element
 * @param {...Child} children
 */
export function fill(element, ...children) {
  element.replaceChildren();
  for (const node of toNodes(children)) element.append(node);
}

/**
 * @template {Element} T
 * @param {T} element
 * @param {Json} attributes
 * @param {Child[]} children
 */
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      element.addEventListener(name, value);
    } else if (value !== undefined && value !== null && value !== false) {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  fill(element, children);
  return element;
}

/**
 * Creates an HTML element.
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Json} [attributes] a function becomes a listener for the event of that name
 * @param {...Child} children
 */
export function h(name, attributes = {}, ...children) {
  return build(document.createElement(name), attributes, children);
}

/**
 * Creates an SVG element.
 * @template {keyof SVGElementTagNameMap} Name
 * @param {Name} name
 * @param {Json} [attributes]
 * @param {...Child} children
 */
export function svg(name, attributes = {}, ...children) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);
}

/**
 * Returns an element of index.html.
 * @param {string} id
 */
export function byId(id) { return /** @type {HTMLElement} */ (document.getElementById(id)); }
