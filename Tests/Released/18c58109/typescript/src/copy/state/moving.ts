// See "Moving a step" in docs/internals/CopyProtocol.md.

import {utf8Length} from "../../platform/utf8.js";
import {isBelow} from "../values/tree.js";
import {isListStep, isTextStep, ListStep, Patch, Step} from "./patch.js";

/** Two steps, each of which applies after the other. */
export interface Moved {
  local: Step;
  foreign: Step;
}

export interface Collision {
  path: string;
  /** Whether both steps remove from one text. */
  isRemoval: boolean;
}

interface Range {
  unit: "at"|"index";
  start: number;
  end: number;
  growth: number;
}

/** Moves two steps of one value past each other. Returns undefined if they collide. */
export function move(local: Step, foreign: Step): Moved|undefined {
  if (local.path === foreign.path) return moveRanges(local, foreign);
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
export function movePatch(patch: Patch, step: Step): {local: Patch, foreign: Step}|Collision {
  const local = [];
  let foreign = step;
  for (const each of patch) {
    const moved = move(each, foreign);
    if (!moved) return {path: each.path, isRemoval: bothRemove(each, foreign)};
    local.push(moved.local);
    foreign = moved.foreign;
  }
  return {local, foreign};
}

function bothRemove(local: Step, foreign: Step): boolean {
  return local.path === foreign.path && [local, foreign].every(step => isTextStep(step) && step.old !== "");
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
