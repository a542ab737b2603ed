// Combines the edits with which one author types or streams into one text, so that a list shows them as one row.

/** A longer pause between two edits starts a new run, in milliseconds. */
const pauseLimit = 60_000;
/** The number of edits whose text a run keeps. */
const editLimit = 1000;
/** The number of characters before an edit that are kept to tell where it was typed. */
const leadLimit = 64;

/**
 * @typedef {object} TextEdit
 * @property {string} removed
 * @property {string} added
 * @property {number} [at] the exact offset, in bytes of UTF-8
 * @property {string} [lead] the text before an edit that a comparison has found
 */

/**
 * @typedef {object} TextRun
 * @property {string} key
 * @property {string} path
 * @property {number} firstRevision
 * @property {number} lastRevision
 * @property {number} startedAt
 * @property {number} endedAt
 * @property {number} count the number of rows that it replaces
 * @property {(TextEdit & {version?: number})[]} edits the newest edits, oldest first
 * @property {boolean} isCut whether older edits were dropped
 */

/**
 * Reduces a step of a patch to the characters that it changes. Returns null unless it turns a string into a string.
 * @param {Json} step
 * @returns {TextEdit | null}
 */
function textEdit({at, line, old: before = line && "", new: after = line && ""}) {
  if (typeof before !== "string" || typeof after !== "string") return null;
  if (at !== undefined) return {removed: before, added: after, at};
  const shorter = Math.min(before.length, after.length);
  let [start, end] = [0, 0];
  while (start < shorter && before.charCodeAt(start) === after.charCodeAt(start)) start += 1;
  if (/[\ud800-\udbff]/.test(before.charAt(start - 1))) start -= 1;
  while (end < shorter - start && before.at(-1 - end) === after.at(-1 - end)) end += 1;
  if (/[\udc00-\udfff]/.test(before.charAt(before.length - end))) end -= 1;
  const lead = before.slice(Math.max(0, start - leadLimit), start);
  return {removed: before.slice(start, before.length - end), added: after.slice(start, after.length - end), lead};
}

/**
 * The text of an edit. A comparison cannot tell " t" before a space from "t " after it, so this takes the place that
 * continues the author's typing.
 * @param {TextEdit} edit
 * @param {string} typed the text that the run has added so far
 */
function addedText({removed, added, lead = ""}, typed) {
  const whole = lead + added;
  for (let start = lead.length; start > 0 && !removed; start -= 1) {
    if (lead.endsWith(typed.slice(-leadLimit / 2), start)) return whole.slice(start, start + added.length);
    if (whole[start - 1] !== whole[start - 1 + added.length]) break;
  }
  return added;
}

/**
 * Returns a run of one change, or null if the change is not typing or streaming.
 * @param {Json} change has the fields of a change in a key's history, and `state_key`
 * @returns {TextRun | null}
 */
export function startRun({state_key: key, patch = [], text_step: exact, revision, first_revision: first, ...change}) {
  const {version, timestamp} = change;
  const edits = [];
  for (const step of exact && patch.length ? [exact] : patch) {
    const edit = step.path === patch[0].path && textEdit(step);
    // A replaced line or short string, such as a new status, is a write of its own.
    if (!edit || (edit.removed && edit.added && edit.at === undefined && !first)) return null;
    edits.push({...edit, version});
  }
  // A run that removes all of its own text has no step.
  if (!edits.length && !first) return null;
  const time = Date.parse(timestamp);
  const range = {firstRevision: first ?? revision, lastRevision: revision, startedAt: time, endedAt: time};
  return {key, path: patch[0]?.path ?? "", ...range, count: 1, edits, isCut: false};
}

/**
 * @param {TextRun} older
 * @param {TextRun} newer
 * @returns {TextRun}
 */
function joinRuns(older, newer) {
  // A page of older entries can repeat entries that the run already has.
  if (older.firstRevision >= newer.firstRevision) return newer;
  const edits = newer.isCut ? newer.edits : [...older.edits, ...newer.edits];
  return {
    ...newer,
    firstRevision: older.firstRevision,
    startedAt: older.startedAt,
    count: older.count + newer.count,
    edits: edits.length > editLimit ? edits.slice(-editLimit) : edits,
    isCut: older.isCut || newer.isCut || edits.length > editLimit
  };
}

/**
 * Joins the runs of each author and text. Other authors' runs do not interrupt a run, but any other write to its key
 * does. A joined row is a copy of its newest row.
 * @param {Json[]} rows newest first, each with `agent_id`, and with a `textRun` if it is typing or streaming
 * @param {(row: Json) => string[]} keysOf the keys that a row without a run concerns
 */
export function combineRuns(rows, keysOf) {
  /** @type {Json[]} */
  const combined = [];
  /** @type {Map<string, Map<string, number>>} the positions of the runs that can still grow, by key, author and path */
  const open = new Map();
  for (const row of rows) {
    /** @type {TextRun | null} */
    const run = row.textRun;
    if (run) {
      const positions = open.get(run.key) ?? new Map();
      const name = `${row.agent_id} ${run.path}`;
      const newer = combined[positions.get(name)];
      if (newer && newer.textRun.startedAt - run.endedAt <= pauseLimit) {
        combined[positions.get(name)] = {...newer, textRun: joinRuns(run, newer.textRun)};
        continue;
      }
      open.set(run.key, positions.set(name, combined.length));
    } else if (open.size) {
      for (const key of keysOf(row)) open.delete(key);
    }
    combined.push(row);
  }
  return combined;
}

/**
 * Whether a row stands for several entries.
 * @param {Json} row
 */
export function isLongRun({textRun: run}) { return Boolean(run) && run.firstRevision < run.lastRevision; }

/** @param {string} text */
function byteLength(text) { return new TextEncoder().encode(text).length; }

/**
 * Whether an author moved elsewhere between two edits. Offsets tell that only if no other write came between them.
 * @param {TextRun["edits"][0]} previous
 * @param {TextRun["edits"][0]} edit
 */
function isElsewhere(previous, {at, removed, version}) {
  if (previous.at === undefined || at === undefined || Number(version) - Number(previous.version) > 1) return false;
  return at > previous.at + byteLength(previous.added) || at + byteLength(removed) < previous.at;
}

/**
 * The text that a run added, in the order of typing and without corrected typos, and the older text that it removed.
 * @param {TextRun} run
 * @returns {TextEdit}
 */
export function textOfRun({edits, isCut}) {
  let [removed, added] = ["", ""];
  edits.forEach((edit, index) => {
    const hasMoved = index > 0 && isElsewhere(edits[index - 1], edit);
    if (hasMoved && added && edit.added) added += " … ";
    if (!hasMoved && added.endsWith(edit.removed)) {
      added = added.slice(0, added.length - edit.removed.length);
    } else if (edit.removed) {
      // Backspace removes from right to left.
      const isForward = edit.at !== undefined && edit.at >= Number(edits[index - 1]?.at);
      const parts = isForward ? [removed, edit.removed] : [edit.removed, removed];
      removed = parts.filter(Boolean).join(hasMoved ? " … " : "");
    }
    added += addedText(edit, added);
  });
  return {removed, added: isCut && added ? `…${added}` : added};
}

/**
 * The step between two values that differ in exactly one string, or else null.
 * @param {any} before
 * @param {any} after
 * @param {string} path
 * @returns {Json | null}
 */
export function stringStep(before, after, path) {
  if (typeof before === "string" && typeof after === "string") {
    return before === after ? null : {path, old: before, new: after};
  }
  if (![before, after].every((side) => side && typeof side === "object")) return null;
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  const changed = names.filter((name) => JSON.stringify(before[name]) !== JSON.stringify(after[name]));
  const [name] = changed;
  return changed.length === 1 ? stringStep(before[name], after[name], `${path}/${pointerSegment(name)}`) : null;
}

/** @param {string} name */
export function pointerSegment(name) { return name.replaceAll("~", "~0").replaceAll("/", "~1"); }
