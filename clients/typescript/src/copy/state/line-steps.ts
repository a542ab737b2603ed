// Programs see the changes of a text as whole lines, whereas the protocol has text steps.

import type {Json} from "../../json.js";
import {spliceBetween} from "../values/splices.js";
import {Maybe, valueAt} from "../values/tree.js";
import {applyPatch, isTextStep, Patch, spliceOf, Step, TextStep, textStep} from "./patch.js";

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

/** Converts the text steps of a patch that fits `before`. */
export function withLineSteps(before: Maybe, patch: Patch): readonly PatchStep[] {
  let value = before;
  let applied = 0;
  return patch.map((step, index) => {
    if (!isTextStep(step)) return step;
    value = applyPatch(value, patch.slice(applied, index));
    applied = index;
    return lineStep(valueAt(value, step.path) as string, step);
  });
}

/** Joins the consecutive steps of each text into one, so that a program sees no intermediate text. */
export function withJoinedTexts(before: Maybe, patch: Patch): Patch {
  const isSameText = (step: Step, other: Step|undefined) => other?.path === step.path && isTextStep(other);
  let value = before;
  let applied = 0;
  const textBefore = (index: number, path: string) => {
    value = applyPatch(value, patch.slice(applied, index));
    applied = index;
    return valueAt(value, path) as string;
  };
  let first = 0;
  return patch.flatMap((step, index) => {
    if (!isTextStep(step)) return [step];
    if (!isSameText(step, patch[index - 1])) first = index;
    if (isSameText(step, patch[index + 1])) return [];
    if (first === index) return [step];
    const text = textBefore(first, step.path);
    return [textStep(step.path, text, spliceBetween(text, textBefore(index + 1, step.path)))];
  });
}

function lineStep(text: string, step: TextStep): PatchStep {
  const {path} = step;
  const {start, end} = spliceOf(text, step);
  const first = start === 0 ? 0 : text.lastIndexOf("\n", start - 1) + 1;
  const head = text.slice(first, start);
  const isWhole = [head + step.old, head + step.new].every(lines => lines === "" || lines.endsWith("\n"));
  const lineEnd = text.indexOf("\n", end) + 1;
  const hasLines = first > 0 || lineEnd > 0 || step.old.includes("\n") || step.new.includes("\n");
  const tail = isWhole && hasLines ? "" : text.slice(end, lineEnd || text.length);
  return {path, ...hasLines && {line: lineAt(text, first)}, old: head + step.old + tail, new: head + step.new + tail};
}

function lineAt(text: string, index: number): number {
  let line = 1;
  for (let start = 0; start < index; start = text.indexOf("\n", start) + 1) line++;
  return line;
}
