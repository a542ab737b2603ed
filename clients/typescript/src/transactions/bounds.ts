// Checks an increment's bounds as the hub does, for a part that a transaction has opened.

import {OutOfBounds} from "../errors.js";
import {Json, stringify} from "../json.js";
import {Amount, compare} from "./sums.js";

export interface Bounds {
  min?: Amount;
  max?: Amount;
}

export function hasBounds({min, max}: Bounds): boolean {
  return min !== undefined || max !== undefined;
}

/** Throws if the bounds themselves are invalid. */
export function isWithin(value: unknown, {min, max}: Bounds): boolean {
  const order = (first: unknown, name: string, bound: Amount|undefined): number => {
    const sign = bound === undefined ? 0 : compare(first, bound);
    if (sign !== undefined) return sign;
    throw new TypeError(`${name} must be a finite number or a decimal string, not ${String(bound)}`);
  };
  const isAboveMin = order(value, "min", min) >= 0;
  const isBelowMax = order(value, "max", max) <= 0;
  if (min !== undefined && order(min, "max", max) > 0) throw new RangeError(`max must be at least ${min}, not ${max}`);
  return isAboveMin && isBelowMax;
}

/** The error that the hub would return. Its failed part has no base, because the value may not be stored yet. */
export function outOfBounds(stateKey: string, path: string, current: Json|undefined): OutOfBounds {
  const value = current ?? 0;
  const place = path ? `${stateKey}: ${path}` : stateKey;
  const detail = `${place} is ${stringify(value)}, so the increment would leave its bounds; nothing was written`;
  const failed = [current === undefined ? {stateKey, path} : {stateKey, path, value}];
  const problem = {type: "about:blank", title: "Conflict", status: 409, detail, stateKey, path, value, failed};
  return new OutOfBounds({...problem, code: "out_of_bounds"}, "in a transaction");
}
