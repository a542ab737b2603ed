// Finds and applies exact patches, as docs/internals/CopyProtocol.md defines them. Only the hub merges.

import {MoaiFlowError} from "../../errors.js";
import type {Json, JsonObject} from "../../json.js";
import {compareUtf8} from "../../platform/utf8.js";
import {childPath, fieldOf, isEqual, isRecord, Maybe, segmentsOf, withFields} from "../values/tree.js";

/** One step of a patch. It applies to the value that the earlier steps left. */
export interface PatchStep {
  /** A JSON Pointer. A segment below a list is an index. */
  path: string;
  /** If it is given, the items `new` replace the items `old` at this index of a list. */
  index?: number;
  /** If it is given, the lines `new` replace the lines `old` of a text. Lines count from 1. */
  line?: number;
  /** Left out if the value was absent. */
  old?: Json;
  /** Left out if the value is removed. */
  new?: Json;
}

export type Patch = readonly PatchStep[];

/** A step's `old` is not there. */
export class PatchMismatch extends MoaiFlowError {
  constructor(step: PatchStep) {
    super(`a patch does not fit the value at "${step.path}"`);
  }
}

export function diff(before: Maybe, after: Maybe): PatchStep[] {
  const steps: PatchStep[] = [];
  compare("", before, after, steps);
  return steps;
}

/** The step that replaces a whole value. */
export function replacement(path: string, before: Maybe, after: Maybe): PatchStep {
  return {
    path,
    ...before !== undefined && {old: before},
    ...after !== undefined &&
        {
          new: after
        }
  };
}

function compare(path: string, before: Maybe, after: Maybe, steps: PatchStep[]): void {
  if (before === after) return;
  if (isRecord(before) && isRecord(after)) return compareObjects(path, before, after, steps);
  if (Array.isArray(before) && Array.isArray(after)) return compareLists(path, before, after, steps);
  if (typeof before === "string" && typeof after === "string" && before.includes("\n")) {
    const [start, old, added] = trimEqualEnds(linesOf(before), linesOf(after));
    steps.push({path, line: start + 1, old: detach(old.join("")), new: detach(added.join(""))});
  } else if (!isEqual(before, after)) {
    steps.push(replacement(path, before, after));
  }
}

function compareObjects(path: string, before: JsonObject, after: JsonObject, steps: PatchStep[]): void {
  const changed = Object.keys(before).filter(name => before[name] !== fieldOf(after, name));
  const added = Object.keys(after).filter(name => !Object.hasOwn(before, name));
  for (const name of changed.concat(added).sort(compareUtf8)) {
    compare(childPath(path, name), fieldOf(before, name), fieldOf(after, name), steps);
  }
}

function compareLists(path: string, before: Json[], after: Json[], steps: PatchStep[]): void {
  const [start, old, added] = trimEqualEnds(before, after);
  if (old.length !== added.length) {
    steps.push({path, index: start, old, new: added});
    return;
  }
  old.forEach((item, offset) => {
    if (item !== added[offset]) compare(childPath(path, start + offset), item, added[offset], steps);
  });
}

/** Returns the number of equal items at the start, and the rests between the equal ends. */
function trimEqualEnds<T extends Json>(before: T[], after: T[]): [number, T[], T[]] {
  const shorter = Math.min(before.length, after.length);
  let start = 0;
  while (start < shorter && isEqual(before[start], after[start])) start++;
  let end = 0;
  while (start + end < shorter && isEqual(before[before.length - 1 - end], after[after.length - 1 - end])) end++;
  return [start, before.slice(start, before.length - end), after.slice(start, after.length - end)];
}

function linesOf(text: string): string[] {
  const lines = [];
  for (let start = 0; start < text.length;) {
    const end = text.indexOf("\n", start) + 1 || text.length;
    lines.push(text.slice(start, end));
    start = end;
  }
  return lines;
}

/** Copies a substring. A slice would keep its whole text in memory, once for each pending edit. */
function detach(text: string): string {
  return JSON.parse(JSON.stringify(text)) as string;
}

/** Throws a {@link PatchMismatch} if a step does not fit. */
export function applyPatch(value: Maybe, patch: Patch): Maybe {
  return patch.reduce((result, step) => applyBelow(result, segmentsOf(step.path), step), value);
}

function applyBelow(value: Maybe, [name, ...rest]: string[], step: PatchStep): Maybe {
  if (name === undefined) return applyHere(value, step);
  if (isRecord(value)) return withFields(value, [[name, applyBelow(fieldOf(value, name), rest, step)]]);
  if (!Array.isArray(value) || !/^(0|[1-9]\d*)$/.test(name) || Number(name) >= value.length) {
    throw new PatchMismatch(step);
  }
  const item = applyBelow(value[Number(name)], rest, step);
  return splice(value, Number(name), 1, item === undefined ? [] : [item]);
}

function applyHere(value: Maybe, step: PatchStep): Maybe {
  const {index, line, old, new: added} = step;
  if (index !== undefined) {
    if (Array.isArray(value) && Array.isArray(old) && Array.isArray(added) && hasAt(value, index, old)) {
      return splice(value, index, old.length, added);
    }
  } else if (line !== undefined) {
    if (typeof value === "string" && typeof old === "string" && typeof added === "string") {
      const lines = linesOf(value);
      const removed = linesOf(old);
      if (hasAt(lines, line - 1, removed)) return splice(lines, line - 1, removed.length, [added]).join("");
    }
  } else if (isEqual(value, old)) {
    return added;
  }
  throw new PatchMismatch(step);
}

function hasAt(items: Json[], start: number, expected: Json[]): boolean {
  if (start < 0 || start + expected.length > items.length) return false;
  return expected.every((item, offset) => isEqual(items[start + offset], item));
}

function splice<T>(items: T[], start: number, count: number, added: T[]): T[] {
  return items.slice(0, start).concat(added, items.slice(start + count));
}
