// Reads parts of keys in one request.

import type {Api} from "../api.js";
import {MoaiFlowError} from "../errors.js";
import type {Check} from "../generated/requests.js";
import type {Result} from "../route-types.js";
import {Path, pointerOf} from "./paths.js";

// The hub's limit for one request.
const MAX_PARTS = 100;

export interface Part {
  key: string;
  path: Path;
}

export type PartReading = Result<"POST ~/state/{state_key}/read">;

/**
 * Returns the readings of the first parts, at least one, from a snapshot in which the checks hold. The hub leaves out
 * the later parts if the values are large.
 */
export async function requestParts(
    api: Api, parts: readonly Part[], checks: readonly Check[], signal: AbortSignal): Promise<PartReading[]> {
  const asked = parts.slice(0, MAX_PARTS).map(({key, path}) => ({stateKey: key, path: pointerOf(path) || undefined}));
  const conditions = {checks: checks.length > 0 ? checks : undefined};
  const delivery = {signal, exactFloats: true, isRead: true};
  if (asked.length > 1) {
    const {parts: readings} = await api.call("POST ~/read", {body: {...conditions, parts: asked}}, delivery);
    if (readings.length > 0 && readings.length <= asked.length) return readings;
    throw new MoaiFlowError(`the hub returned ${readings.length} parts for a read of ${asked.length} parts`);
  }
  const {stateKey = "", path} = asked[0] ?? {};
  return [await api.call("POST ~/state/{state_key}/read", {path: {stateKey}, body: {path, ...conditions}}, delivery)];
}
