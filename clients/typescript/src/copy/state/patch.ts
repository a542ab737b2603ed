// Finds and applies exact patches, as docs/internals/CopyProtocol.md defines them. Only the hub merges.

import {MoaiFlowError} from "../../errors.js";
import type {Json, JsonObject} from "../../json.js";
import {utf8Length} from "../../platform/utf8.js";
import {Anchor, indexAt, offsetAt, rememberAnchor} from "../values/offsets.js";
import {applySplices, Splice} from "../values/splices.js";
import {compareTexts} from "../values/text-diff.js";
import {childPath, fieldOf, indexIn, isEqual, isRecord, Maybe, replacedFields} from "../values/tree.js";
import {segmentsOf, withFields} from "../values/tree.js";

/** A shorter string without a line break is replaced as a whole, unless it is a typed text. */
const MIN_TEXT_BYTES = 64;

/** One step of a patch. It applies to the value that the earlier steps left. */
export interface Step {
  path: string;
  /** If it is given, the items `new` replace the items `old` at this index of a list. */
  index?: number;
  /** If it is given, the string `new` replaces the string `old` at this offset of a text, in bytes of UTF-8. */
  at?: number;
  old?: Json;
  new?: Json;
  continues?: boolean;
  /** Another author has removed the same characters. */
  contested?: boolean;
}

export type TextStep = Step&{at: number, old: string, new: string};
export type ListStep = Step&{index: number, old: Json[], new: Json[]};
export type Patch = readonly Step[];

/** A step's `old` is not there. */
export class PatchMismatch extends MoaiFlowError {
  constructor(step: Step) {
    super(`a patch does not fit the value at "${step.path}"`);
  }
}

export function isTextStep(step: Step): step is TextStep {
  return step.at !== undefined && typeof step.old === "string" && typeof step.new === "string";
}

export function isListStep(step: Step): step is ListStep {
  return step.index !== undefined && Array.isArray(step.old) && Array.isArray(step.new);
}

/** Returns undefined unless the patch is one text step. */
export function soleTextStep(patch: Patch|undefined): TextStep|undefined {
  const step = patch?.length === 1 ? patch[0] : undefined;
  return step && isTextStep(step) ? step : undefined;
}

/** @param isTyped Whether a string at a path is a typed text. */
export function diff(before: Maybe, after: Maybe, isTyped = (_: string) => false): Step[] {
  const comparison = new Comparison(isTyped);
  comparison.compare("", before, after);
  return comparison.steps;
}

/** The hub replaces a short string as a whole if only the copy's own edits have made it a typed text. */
export function withTypedSteps(patch: Patch, isTyped: (path: string) => boolean): Patch {
  return patch.flatMap(step => {
    const {path, at, old, new: text} = step;
    if (at !== undefined || typeof old !== "string" || typeof text !== "string" || !isTyped(path)) return [step];
    return diff(old, text, () => true).map(each => ({...each, path}));
  });
}

/** The step that replaces a whole value. */
export function replacement(path: string, before: Maybe, after: Maybe): Step {
  const step: Step = {path};
  if (before !== undefined) step.old = before;
  if (after !== undefined) step.new = after;
  return step;
}

/** The step that applies a splice to the text at `path`. */
export function textStep(path: string, text: string, splice: Splice): TextStep {
  const old = detach(text.slice(splice.start, splice.end));
  return {path, at: offsetAt(text, splice.start), old, new: detach(splice.text)};
}

/** Copies a substring. A slice would keep its whole text in memory, once for each pending edit. */
function detach(text: string): string {
  return JSON.parse(JSON.stringify(text)) as string;
}

class Comparison {
  readonly steps: Step[] = [];

  constructor(private readonly isTyped: (path: string) => boolean) {}

  compare(path: string, before: Maybe, after: Maybe): void {
    if (before === after) return;
    if (isRecord(before) && isRecord(after)) return this.compareObjects(path, before, after);
    if (Array.isArray(before) && Array.isArray(after)) return this.compareLists(path, before, after);
    if (typeof before === "string" && typeof after === "string" && this.isText(path, before)) {
      this.compareTexts(path, before, after);
    } else if (!isEqual(before, after)) {
      this.steps.push(replacement(path, before, after));
    }
  }

  private isText(path: string, text: string): boolean {
    return text.length >= MIN_TEXT_BYTES || utf8Length(text) >= MIN_TEXT_BYTES || text.includes("\n") ||
        this.isTyped(path);
  }

  private compareTexts(path: string, before: string, after: string): void {
    let addedBytes = 0;
    let addedUnits = 0;
    let end: Anchor|undefined;
    for (const splice of compareTexts(before, after, this.isTyped(path))) {
      const step = textStep(path, before, splice);
      step.at += addedBytes;
      addedBytes += utf8Length(step.new) - utf8Length(step.old);
      addedUnits += step.new.length - step.old.length;
      end = {index: splice.end + addedUnits, offset: step.at + utf8Length(step.new)};
      this.steps.push(step);
    }
    if (end) rememberAnchor(after, end);
  }

  private compareObjects(path: string, before: JsonObject, after: JsonObject): void {
    for (const name of replacedFields(before, after)) {
      this.compare(childPath(path, name), fieldOf(before, name), fieldOf(after, name));
    }
  }

  private compareLists(path: string, before: Json[], after: Json[]): void {
    const [start, old, added] = trimEqualEnds(before, after);
    if (old.length !== added.length) {
      this.steps.push({path, index: start, old, new: added});
      return;
    }
    old.forEach((item, offset) => {
      if (item !== added[offset]) this.compare(childPath(path, start + offset), item, added[offset]);
    });
  }
}

/** Returns the number of equal items at the start, and the rests between the equal ends. */
function trimEqualEnds(before: Json[], after: Json[]): [number, Json[], Json[]] {
  const shorter = Math.min(before.length, after.length);
  let start = 0;
  while (start < shorter && isEqual(before[start], after[start])) start++;
  let end = 0;
  while (start + end < shorter && isEqual(before[before.length - 1 - end], after[after.length - 1 - end])) end++;
  return [start, before.slice(start, before.length - end), after.slice(start, after.length - end)];
}

/** Throws a {@link PatchMismatch} if a step does not fit. */
export function applyPatch(value: Maybe, patch: Patch): Maybe {
  return passesOf(joinInsertions(patch))
      .reduce((result, pass) => applyBelow(result, segmentsOf(pass[0].path), pass), value);
}

/** The patch that takes back `patch`. */
export function inverseOf(patch: Patch): Patch {
  const invert = ({continues, contested, old, new: added, ...place}: Step) =>
      ({...place, ...replacement(place.path, added, old)});
  return joinInsertions(patch).map(invert).reverse();
}

/** One step, or ascending steps of one text, which copy that text only once. */
type Pass = [Step, ...Step[]];

function passesOf(patch: Patch): Pass[] {
  const passes: Pass[] = [];
  let last: Step|undefined;
  for (const step of patch) {
    if (last?.path === step.path && isTextStep(last) && isTextStep(step) && step.at >= last.at + utf8Length(last.new)) {
      passes.at(-1)?.push(step);
    } else {
      passes.push([step]);
    }
    last = step;
  }
  return passes;
}

/** Returns undefined if a step does not fit. */
export function tryPatch(value: Maybe, patch: Patch): {value: Maybe}|undefined {
  try {
    return {value: applyPatch(value, patch)};
  } catch (error) {
    if (error instanceof PatchMismatch) return undefined;
    throw error;
  }
}

/** Joins each insertion to the step that it directly follows, so that a run copies its text or list only once. */
function joinInsertions(patch: Patch): Patch {
  if (patch.length < 2) return patch;
  const steps: Step[] = [];
  let end = 0;
  for (const step of patch) {
    const last = steps.at(-1);
    const follows = last?.path === step.path && (step.at ?? step.index) === end;
    if (follows && isTextStep(last) && isTextStep(step) && step.old === "") {
      last.new += step.new;
    } else if (follows && isListStep(last) && isListStep(step) && step.old.length === 0) {
      for (const item of step.new) last.new.push(item);
    } else {
      steps.push(isListStep(step) ? {...step, new: [...step.new]} : {...step});
    }
    if (isTextStep(step)) end = step.at + utf8Length(step.new);
    if (isListStep(step)) end = step.index + step.new.length;
  }
  return steps;
}

function applyBelow(value: Maybe, [name, ...rest]: string[], pass: Pass): Maybe {
  if (name === undefined) return applyHere(value, pass);
  if (isRecord(value)) return withFields(value, [[name, applyBelow(fieldOf(value, name), rest, pass)]]);
  const index = Array.isArray(value) ? indexIn(value, name) : undefined;
  if (!Array.isArray(value) || index === undefined) throw new PatchMismatch(pass[0]);
  const item = applyBelow(value[index], rest, pass);
  return splice(value, index, 1, item === undefined ? [] : [item]);
}

function applyHere(value: Maybe, pass: Pass): Maybe {
  const [step] = pass;
  if (step.index !== undefined) {
    if (Array.isArray(value) && isListStep(step) && hasAt(value, step.index, step.old)) {
      return splice(value, step.index, step.old.length, step.new);
    }
  } else if (step.at !== undefined) {
    if (typeof value === "string" && isTextStep(step)) return applyToText(value, pass as TextStep[]);
  } else if (isEqual(value, step.old)) {
    return step.new;
  }
  throw new PatchMismatch(step);
}

/** The splice by which a step changes a text. Throws a {@link PatchMismatch} if the step does not fit. */
export function spliceOf(text: string, step: TextStep, from?: Anchor): Splice {
  const start = indexAt(text, step.at, from);
  if (start === undefined || text.slice(start, start + step.old.length) !== step.old) throw new PatchMismatch(step);
  return {start, end: start + step.old.length, text: step.new};
}

function applyToText(text: string, steps: TextStep[]): string {
  let addedBytes = 0;
  let end: Anchor|undefined;
  const splices = [];
  for (const step of steps) {
    const at = step.at - addedBytes;
    const found = spliceOf(text, {...step, at}, end);
    end = {index: found.end, offset: at + utf8Length(step.old)};
    addedBytes += utf8Length(step.new) - utf8Length(step.old);
    splices.push(found);
  }
  const result = applySplices(text, splices);
  if (end) rememberAnchor(result, {index: end.index + result.length - text.length, offset: end.offset + addedBytes});
  return result;
}

function hasAt(items: Json[], start: number, expected: Json[]): boolean {
  if (start < 0 || start + expected.length > items.length) return false;
  return expected.every((item, offset) => isEqual(items[start + offset], item));
}

function splice<T>(items: T[], start: number, count: number, added: T[]): T[] {
  return items.slice(0, start).concat(added, items.slice(start + count));
}
