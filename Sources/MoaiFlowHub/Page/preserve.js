// Preserves the user's focus, scroll positions and unsent input when a view is drawn again.

/**
 * Identifies an element across redraws.
 * @param {Element} element
 */
function identity(element) {
  return element.getAttribute("data-focus") ?? element.getAttribute("href") ??
      (element.matches(".scroll, pre") ? "" : element.textContent);
}

/**
 * Replaces the children of an element, and restores focus, scroll positions and open details. A node that is already a
 * child stays in the document, so a view can keep a control alive by returning the same node again.
 * @param {Element} parent
 * @param {Node[]} nodes
 */
export function replacePreserving(parent, nodes) {
  const active = document.activeElement ?? parent;
  const similar =
      () => [...parent.querySelectorAll(active.tagName)].filter((one) => identity(one) === identity(active));
  const position = similar().indexOf(active);
  const scrollable = () => [...parent.querySelectorAll(".scroll, pre, textarea")];
  const offsets = scrollable().map((element) => [element.scrollLeft, element.scrollTop]);
  const opened = new Set([...parent.querySelectorAll("details[open] > summary")].map(identity));

  for (const child of [...parent.childNodes]) {
    if (!nodes.includes(child)) child.remove();
  }
  nodes.forEach((node, index) => {
    if (parent.childNodes[index] !== node) parent.insertBefore(node, parent.childNodes[index] ?? null);
  });

  for (const summary of parent.querySelectorAll("details > summary")) {
    summary.parentElement?.toggleAttribute("open", opened.has(identity(summary)));
  }
  scrollable().forEach((element, index) => {
    if (offsets[index]) [element.scrollLeft, element.scrollTop] = offsets[index];
  });
  const successor = active.isConnected ? null : similar()[position];
  if (successor instanceof HTMLElement || successor instanceof SVGElement) successor.focus({preventScroll: true});
}

/**
 * The fields that a redraw would replace.
 * @param {Element} parent
 */
function fields(parent) {
  const all = [...parent.querySelectorAll("input"), ...parent.querySelectorAll("textarea")];
  return all.filter((field) => field.type !== "checkbox" && !field.closest("[data-persistent]"));
}

/**
 * Whether a redraw would interrupt typing or remove a text selection.
 * @param {Element} parent
 */
export function isInUse(parent) {
  const selection = getSelection();
  const isFiltering = document.activeElement?.matches("[data-persistent] input");
  if (selection && !selection.isCollapsed && !isFiltering && selection.containsNode(parent, true)) return true;
  return fields(parent).some((field) => field === document.activeElement || field.value !== field.defaultValue);
}

/**
 * Whether a form that stays live during redraws has text to send.
 * @param {Element} parent
 */
export function hasUnsentInput(parent) {
  return parent.querySelector("form[data-persistent] :required:valid") !== null;
}

/**
 * Unsent input from views that the user has left, by the field's `data-focus`.
 * @type {Map<string | undefined, {value: string, data: DOMStringMap}>}
 */
const drafts = new Map();

/** @param {Element} parent */
function draftFields(parent) { return fields(parent).filter((field) => field.dataset.focus && field.type !== "range"); }

/** @param {Element} parent */
export function saveDrafts(parent) {
  for (const {defaultValue, value, dataset} of draftFields(parent)) {
    drafts.delete(dataset.focus);
    if (value !== defaultValue) drafts.set(dataset.focus, {value, data: {...dataset}});
  }
}

/** @param {Element} parent */
export function restoreDrafts(parent) {
  for (const field of draftFields(parent)) {
    const draft = drafts.get(field.dataset.focus);
    if (!draft) continue;
    field.value = draft.value;
    Object.assign(field.dataset, draft.data);
    field.closest("details")?.setAttribute("open", "");
  }
}

/**
 * Clears fields after their text was sent, so that live updates resume.
 * @param {...(HTMLInputElement | HTMLTextAreaElement)} sent
 */
export function clearFields(...sent) {
  for (const field of sent) {
    field.value = "";
    field.blur();
    drafts.delete(field.dataset.focus);
  }
}

/**
 * Discards unsent input and the text selection, so that live updates resume.
 * @param {Element} parent
 */
export function discardInput(parent) {
  for (const field of fields(parent)) {
    field.value = field.defaultValue;
    field.blur();
  }
  getSelection()?.removeAllRanges();
}
