import {Json, stringify} from "../../json.js";
import {utf8Length} from "../../platform/utf8.js";
import type {Patch, Step} from "../state/patch.js";
import {Container, isContainer, Maybe} from "./tree.js";

const MAX_VALUE_DEPTH = 64;

interface Size {
  bytes: number;
  depth: number;
}

const sizes = new WeakMap<Container, Size>();

/** @param levelsAbove The depth at which the value is in its key. */
export function checkDepth(subject: string, value: Json, levelsAbove = 0): void {
  if (levelsAbove + (isContainer(value) ? sizeOf(value).depth : 0) > MAX_VALUE_DEPTH) {
    throw new RangeError(`the value of ${subject} cannot be nested deeper than ${MAX_VALUE_DEPTH} levels`);
  }
}

/** Follows the size of a changing value by its patches. It measures the value only when that may be too large. */
export class SizeGauge {
  /** The value's JSON has at most this many bytes. */
  private bound = Infinity;

  /** Without a patch, the change is unknown. */
  noteChange(patch: Patch|undefined): void {
    this.bound = this.boundAfter(patch);
  }

  /** Notes the change, or throws if it makes the value larger and larger than the limit. */
  admit(subject: string, limit: number, before: Json, after: Json, patch: Patch|undefined): void {
    let bound = this.boundAfter(patch);
    if (bound > limit) bound = sizeOf(after).bytes;
    if (bound > limit && bound > sizeOf(before).bytes) {
      throw new RangeError(`the value of ${subject} would exceed ${describe(limit)}; split it across several keys`);
    }
    this.bound = bound;
  }

  private boundAfter(patch: Patch|undefined): number {
    if (!patch || this.bound === Infinity) return Infinity;
    return patch.reduce((bound, step) => bound + mostGrowth(step), this.bound);
  }
}

/** A step does not say how many commas it adds or removes. */
function mostGrowth(step: Step): number {
  const bytes = (value: Maybe) => value === undefined ? 0 : sizeOf(value).bytes;
  const growth = bytes(step.new) - bytes(step.old);
  if (step.at !== undefined) return growth;
  return growth + 2 + (step.old === undefined ? bytes(step.path) : 0);
}

function describe(bytes: number): string {
  if (bytes % 2 ** 20 === 0) return `${bytes / 2 ** 20} MiB`;
  return bytes % 1024 === 0 ? `${bytes / 1024} KiB` : `${bytes} bytes`;
}

/** Measures each array and object only once. */
export function sizeOf(value: Json): Size {
  if (!isContainer(value)) return {bytes: utf8Length(stringify(value)), depth: 0};
  const known = sizes.get(value);
  if (known) return known;
  const parts = Array.isArray(value) ? value : Object.entries(value).flat(1) as Json[];
  // The brackets, and a comma or a colon between two parts.
  const size = {bytes: Math.max(2, parts.length + 1), depth: 1};
  for (const part of parts) {
    const {bytes, depth} = sizeOf(part);
    size.bytes += bytes;
    size.depth = Math.max(size.depth, depth + 1);
  }
  sizes.set(value, size);
  return size;
}
