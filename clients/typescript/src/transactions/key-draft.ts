import type {Drafting} from "../copy/values/drafting.js";
import {isContainer, isEqual, Maybe} from "../copy/values/tree.js";
import type {Check, EditFields, Write} from "../generated/requests.js";
import type {Json} from "../json.js";
import {Bounds, hasBounds, isWithin, outOfBounds} from "./bounds.js";
import {fieldEdits} from "./field-writes.js";
import {isIndex, isItemId, partAt, Path, place, pointerOf, startsWith} from "./paths.js";
import {Amount, isInteger, sum} from "./sums.js";

/** A part as the hub has returned it. */
export interface Fetched {
  path: Path;
  seen: Maybe;
  check: Check["check"];
}

interface OpenedPart extends Fetched {
  /** The mutable value. All drafts at or below the part's path lead into it. */
  value: unknown;
}

interface Increment extends Bounds {
  op: "increment";
  path: Path;
  by: Amount;
}

/** An edit that the hub can apply to any value, so that it needs no check. */
type Addition = {
  op: "append",
  path: Path,
  value: Json
}|Increment;

/** An initial value, or a missing object above it. It is not written unless it changes. */
interface Placeholder {
  path: Path;
  value: Json;
  /** The object that holds it, unless it is a whole opened part. Another object may move to the same path. */
  parent: unknown;
}

/**
 * What one run of a transaction has read from a key, and what it has changed. It has no I/O. Except for `append` and
 * `increment`, a method's path must be open: see `missingFor`.
 */
export class KeyDraft {
  /** No part is below another. */
  private parts: OpenedPart[] = [];
  /** The edits outside the opened parts, oldest first. */
  private unchecked: Addition[] = [];
  private placeholders: Placeholder[] = [];
  /** Whether an increment has created the key. It then becomes a counter, as it would if it had not been opened. */
  private isNewCounter = false;

  constructor(private readonly key: string, private readonly drafting: Drafting) {}

  get checks(): Check[] {
    return this.parts.map(({path, check}) => ({stateKey: this.key, path: pointerOf(path) || undefined, check}));
  }

  /** Returns the path to fetch and pass to `open` before you use `path`, or undefined if the draft has that part. */
  missingFor(path: Path): Path|undefined {
    const widened = this.unchecked.reduce((result, edit) => widen(result, edit.path), path);
    const part = this.partAround(path);
    if (!part) return widened;
    // An unchecked append may add the list item that is absent.
    return part.value === undefined && widened.length < part.path.length ? widened : undefined;
  }

  /** Adds a part, which takes in the opened parts and the unchecked edits below it. Their objects stay the same. */
  open(fetched: Fetched): void {
    const isInside = ({path}: {path: Path}): boolean => startsWith(path, fetched.path);
    const innerParts = this.parts.filter(isInside);
    const innerEdits = this.unchecked.filter(isInside);
    const value = fetched.seen === undefined ? undefined : this.drafting.open(fetched.seen);
    this.parts = [...this.parts.filter(part => !isInside(part)), {...fetched, value}];
    this.unchecked = this.unchecked.filter(edit => !isInside(edit));
    for (const part of innerParts) {
      const placeholder = this.placeholders.find(each => each.parent === undefined && startsWith(each.path, part.path));
      this.placeholders = this.placeholders.filter(each => each !== placeholder);
      if (placeholder) {
        this.assignInitial(part.path, part.value, placeholder.value);
      } else {
        this.assign(part.path, part.value);
      }
    }
    for (const edit of innerEdits) this.add(edit);
  }

  /** The value that a commit would leave at the path. Later changes do not affect it. */
  snapshot(path: Path): Maybe {
    const part = this.requirePart(path);
    return partAt(this.settle(part), path.slice(part.path.length)) as Maybe;
  }

  /** The mutable value at the path. */
  valueAt(path: Path): unknown {
    const part = this.requirePart(path);
    return partAt(part.value, path.slice(part.path.length));
  }

  /** Puts a value into the draft without copying it. Undefined removes the part. */
  assign(path: Path, value: unknown): void {
    const part = this.requirePart(path);
    if (place(part, ["value", ...path.slice(part.path.length)], value)) return;
    throw new TypeError(`cannot write ${this.describe(path)}, because its parent is not an object or lacks that item`);
  }

  /** Gives an absent part a copy of `initial`. */
  initialize(path: Path, initial: unknown): void {
    if (this.valueAt(path) !== undefined) return;
    const value = this.drafting.finish(initial, null);
    this.assignInitial(path, this.mutable(value), value);
  }

  set(path: Path, value: unknown): void {
    // Floats are restored from the previous value. A number gets its own when the whole part is settled.
    const previous = this.snapshot(path);
    this.assign(path, this.mutable(this.drafting.finish(value, isContainer(previous) ? previous : null)));
    this.placeholders = this.placeholders.filter(each => !startsWith(each.path, path) && !startsWith(path, each.path));
    this.isNewCounter = false;
  }

  remove(path: Path): void {
    this.assign(path, undefined);
    this.placeholders = this.placeholders.filter(each => !startsWith(each.path, path));
  }

  append(path: Path, value: unknown): void {
    this.add({op: "append", path, value: this.drafting.finish(value, null)});
  }

  increment(path: Path, by: Amount, bounds: Bounds = {}): void {
    this.add({op: "increment", path, by, ...(hasBounds(bounds) && bounds)});
  }

  /** Returns undefined if nothing has changed. Throws a `TypeError` if a draft is not JSON. */
  write(): Write|undefined {
    const {key: stateKey, parts, unchecked} = this;
    const whole = this.partAround([]);
    if (whole) return this.wholeWrite(whole);
    const edits = [
      ...parts.flatMap(part => editsOf(part, this.settle(part))),
      ...unchecked.map(edit => ({...edit, path: pointerOf(edit.path)})),
    ];
    if (edits.length === 0) return undefined;
    const ops = edits.flatMap(({op, path, by, ...bounds}: EditFields) => {
      return op === "increment" && path === "" && isInteger(by) && !hasBounds(bounds) ? [{op, by}] : [];
    });
    return ops.length === edits.length ? {stateKey, ops} : {stateKey, edits};
  }

  /** Takes the result of `write`, and returns a write of only the changed parts if there is one. */
  shorten(write: Write): Write {
    const edits = fieldEdits(this.partAround([])?.seen, write.merge as Maybe);
    return edits ? {stateKey: this.key, edits} : write;
  }

  private wholeWrite(part: OpenedPart): Write|undefined {
    const stateKey = this.key;
    const value = this.settle(part);
    if (isEqual(value, part.seen)) return undefined;
    if (value === undefined) return {stateKey, delete: true};
    if (this.isNewCounter && isInteger(value)) return {stateKey, ops: [{op: "increment", by: value}]};
    return {stateKey, merge: value};
  }

  private add(edit: Addition): void {
    const {path} = edit;
    const part = this.partAround(path);
    if (!part) {
      this.unchecked.push(edit);
    } else if (edit.op === "append") {
      this.appendInPlace(path, edit.value);
    } else {
      this.incrementInPlace(part, edit);
    }
  }

  private incrementInPlace(part: OpenedPart, edit: Increment): void {
    const {path, by} = edit;
    const current = this.valueAt(path);
    const total = sum(current, by);
    if (total === undefined) {
      throw new TypeError(
          `cannot add ${by} to ${this.describe(path)}, which the transaction has opened; ` +
          `both must be numbers, or the value must be a decimal string`);
    }
    if (!isWithin(total, edit)) throw outOfBounds(this.key, pointerOf(path), current as Maybe);
    this.assign(path, total);
    this.isNewCounter ||= path.length === 0 && current === undefined && part.seen === undefined;
  }

  private appendInPlace(path: Path, value: Json): void {
    const current = this.valueAt(path);
    if (Array.isArray(current)) {
      current.push(this.mutable(value));
    } else if (current === undefined) {
      this.assign(path, [this.mutable(value)]);
    } else if (typeof current === "string" && typeof value === "string") {
      this.assign(path, current + value);
    } else {
      throw new TypeError(`cannot append to ${this.describe(path)}; append an item to a list, or a string to a text`);
    }
  }

  /** @param initial What `value` was before the program could change it. */
  private assignInitial(path: Path, value: unknown, initial: Json): void {
    const depth = this.requirePart(path).path.length;
    const above = path.map((_, length) => path.slice(0, length)).slice(depth);
    const missing = above.filter(each => this.valueAt(each) === undefined);
    this.assign(path, value);
    for (const each of missing) {
      this.placeholders.push(
          {path: each, value: Array.isArray(this.valueAt(each)) ? [] : {}, parent: this.parentOf(each)});
    }
    this.placeholders.push({path, value: initial, parent: this.parentOf(path)});
  }

  /** The part's value as JSON, without the unchanged placeholders. */
  private settle(part: OpenedPart): Maybe {
    const {drafting} = this;
    if (part.value === undefined) return undefined;
    let settled: Json = drafting.finish(part.value, part.seen ?? null);
    const inside = this.placeholders.filter(({path}) => startsWith(path, part.path));
    for (const {path, value, parent} of inside.sort((first, second) => second.path.length - first.path.length)) {
      const below = path.slice(part.path.length);
      if (parent !== this.parentOf(path) || !isEqual(partAt(settled, below) as Maybe, value)) continue;
      if (below.length === 0) return undefined;
      const pruned = drafting.open(settled);
      place(pruned, below, undefined);
      settled = drafting.finish(pruned, settled);
    }
    return settled;
  }

  /** A `Float` that the program has passed stays one, because no object around it could remember that. */
  private mutable(value: Json): unknown {
    return isContainer(value) ? this.drafting.open(value) : value;
  }

  private parentOf(path: Path): unknown {
    return path.length > this.requirePart(path).path.length ? this.valueAt(path.slice(0, -1)) : undefined;
  }

  private partAround(path: Path): OpenedPart|undefined {
    return this.parts.find(part => startsWith(path, part.path));
  }

  private requirePart(path: Path): OpenedPart {
    const part = this.partAround(path);
    if (!part) throw new Error(`the transaction has not fetched ${this.describe(path)}`);
    return part;
  }

  private describe(path: Path): string {
    return describePart(this.key, path);
  }
}

export function describePart(key: string, path: Path): string {
  return path.length > 0 ? `${pointerOf(path)} of "${key}"` : `"${key}"`;
}

/** Shortens `path` until it contains the unchecked edit at `edited`, if that edit could change it. */
function widen(path: Path, edited: Path): Path {
  const fork = edited.findIndex((segment, index) => segment !== path[index]);
  if (fork < 0) return edited;
  // An index and an ID may select the same item.
  return isIndex(edited[fork]) && isItemId(path[fork]) ? path.slice(0, fork) : path;
}

function editsOf({path, seen}: Fetched, value: Maybe): EditFields[] {
  if (isEqual(value, seen)) return [];
  if (value === undefined) return [{op: "remove", path: pointerOf(path)}];
  const isNewItem = seen === undefined && isItemId(path.at(-1));
  return [
    isNewItem ? {op: "append", path: pointerOf(path.slice(0, -1)), value} : {op: "set", path: pointerOf(path), value}
  ];
}
