// See "Moving a step" in docs/internals/CopyProtocol.md.

import {utf8Length} from "../../platform/utf8.js";
import {indexAt} from "../values/offsets.js";
import {isBelow} from "../values/tree.js";
import {isListStep, isTextStep, ListStep, Patch, Step, TextStep} from "./patch.js";

/** Two steps, each of which applies after the other. */
export interface Moved {
  local: Step;
  /** Undefined if the local step has already removed all that this one removes. */
  foreign: Step|undefined;
}

export interface Collision {
  path: string;
  /** Whether both steps remove from one text, or one adds text at a shared removal. */
  isRemoval: boolean;
}

interface Range {
  unit: "at"|"index";
  start: number;
  end: number;
  growth: number;
}

/** Moves two steps of one value past each other. Returns undefined if they collide. */
function move(local: Step, foreign: Step): Moved|undefined {
  if (local.path === foreign.path) {
    if (!isTextStep(local) || !isTextStep(foreign)) return moveRanges(local, foreign);
    return shareRemoval(local, foreign) ?? (isContest(local, foreign) ? undefined : moveRanges(local, foreign));
  }
  if (isBelow(local.path, foreign.path)) {
    const moved = isListStep(foreign) ? moveBelow(local, foreign) : undefined;
    return moved && {local: moved, foreign};
  }
  if (isBelow(foreign.path, local.path)) {
    const moved = isListStep(local) ? moveBelow(foreign, local) : undefined;
    return moved && {local, foreign: moved};
  }
  return {local, foreign};
}

/** Moves a patch and a foreign step past each other. If one of its steps collides, returns that collision instead. */
export function movePatch(patch: Patch, step: Step): {local: Patch, foreign: Step|undefined}|Collision {
  const local = [];
  let foreign: Step|undefined = step;
  for (const each of patch) {
    if (!foreign) {
      local.push(each);
      continue;
    }
    const moved = move(each, foreign);
    if (!moved) return {path: each.path, isRemoval: collidesWithRemoval(each, foreign)};
    local.push(moved.local);
    foreign = moved.foreign;
  }
  return {local, foreign};
}

/** Moves two patches of one value past each other, or returns their first collision. */
export function movePatches(patch: Patch, steps: Patch): {local: Patch, foreign: Patch}|Collision {
  let local = patch;
  const foreign = [];
  for (const step of steps) {
    const moved = movePatch(local, step);
    if ("isRemoval" in moved) return moved;
    local = moved.local;
    if (moved.foreign) foreign.push(moved.foreign);
  }
  return {local, foreign};
}

/** The place at which a step ends, as an insertion that would continue it. */
export function markAfter(step: TextStep): Step {
  return {path: step.path, at: step.at + utf8Length(step.new), old: "", new: " ", continues: true};
}

/** Returns undefined after a collision. */
export function moveMark(mark: Step, patch: Patch): Step|undefined {
  return patch.reduce<Step|undefined>((moved, step) => moved && move(moved, step)?.local, mark);
}

const endOf = (step: TextStep) => step.at + utf8Length(step.old);

/** Two removals of the same characters count once. Returns undefined for any other steps. */
function shareRemoval(local: TextStep, foreign: TextStep): Moved|undefined {
  if (foreign.new !== "") return undefined;
  const start = Math.max(local.at, foreign.at);
  const end = Math.min(endOf(local), endOf(foreign));
  const isSameRange = local.at === foreign.at && endOf(local) === endOf(foreign);
  if (start >= end || (local.new !== "" && !isSameRange)) return undefined;
  const restOf = ({at, old}: {at: number, old: string}) =>
      old.slice(0, indexAt(old, start - at)) + old.slice(indexAt(old, end - at));
  const at = Math.min(local.at, foreign.at);
  const old = restOf(foreign);
  return {local: {...local, at, old: restOf(local), contested: true}, foreign: old ? {...foreign, at, old} : undefined};
}

/** Whether the foreign step adds text where both authors have removed the same characters. */
function isContest(local: TextStep, foreign: TextStep): boolean {
  const isMarked = local.contested || (foreign.contested && local.continues && local.new !== "");
  return isMarked === true && foreign.new !== "" && local.at <= endOf(foreign) && foreign.at <= endOf(local);
}

function collidesWithRemoval(local: Step, foreign: Step): boolean {
  if (local.path !== foreign.path || !isTextStep(local) || !isTextStep(foreign)) return false;
  return isContest(local, foreign) || (local.old !== "" && foreign.old !== "");
}

function moveRanges(local: Step, foreign: Step): Moved|undefined {
  const mine = rangeOf(local);
  const theirs = rangeOf(foreign);
  if (!mine || mine.unit !== theirs?.unit) return undefined;
  const canLead = mine.end <= theirs.start;
  const canFollow = theirs.end <= mine.start;
  if (canLead && (!canFollow || local.continues)) {
    return {local, foreign: {...foreign, [theirs.unit]: theirs.start + mine.growth}};
  }
  return canFollow ? {local: {...local, [mine.unit]: mine.start + theirs.growth}, foreign} : undefined;
}

function rangeOf(step: Step): Range|undefined {
  if (isTextStep(step)) {
    const removed = utf8Length(step.old);
    return {unit: "at", start: step.at, end: step.at + removed, growth: utf8Length(step.new) - removed};
  }
  if (!isListStep(step)) return undefined;
  const removed = step.old.length;
  return {unit: "index", start: step.index, end: step.index + removed, growth: step.new.length - removed};
}

function moveBelow(step: Step, list: ListStep): Step|undefined {
  const [segment, ...rest] = step.path.slice(list.path.length + 1).split("/");
  const index = Number(segment);
  if (index < list.index) return step;
  if (!(index >= list.index + list.old.length)) return undefined;
  return {...step, path: [list.path, index + list.new.length - list.old.length, ...rest].join("/")};
}
