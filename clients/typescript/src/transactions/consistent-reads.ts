import type {Api} from "../api.js";
import {segmentsOf} from "../copy/values/tree.js";
import {hasCode, MoaiFlowError} from "../errors.js";
import type {Check} from "../generated/requests.js";
import type {Result} from "../route-types.js";
import type {Fetched} from "./key-draft.js";
import {Path, pointerOf} from "./paths.js";

// Up to this many checks go with every read. More are sent only if the read has found a newer value.
const MAX_EAGER_CHECKS = 8;

type PartReading = Result<"POST ~/state/{state_key}/read">;

/** The reads of one run of a transaction. They all show the state at one cursor. Do not overlap them. */
export class ConsistentReads {
  private cursor: string|undefined;

  constructor(private readonly api: Api, private readonly signal: AbortSignal) {}

  /** Rejects with `check_failed` if no cursor has both this part and the parts of the earlier reads' `checks`. */
  async fetch(key: string, path: Path, checks: readonly Check[]): Promise<Fetched> {
    if (checks.length > MAX_EAGER_CHECKS) {
      const reading = await this.request(key, path, []);
      if (this.holdsAtCursor(reading)) return fetchedFrom(reading);
    }
    const confirmed = await this.request(key, path, checks);
    this.cursor = confirmed.cursor;
    return fetchedFrom(confirmed);
  }

  private holdsAtCursor({cursor, unchangedSince}: PartReading): boolean {
    const own = positionOf(this.cursor ?? "");
    const read = positionOf(cursor);
    return read.epoch === own.epoch && read.revision >= own.revision && unchangedSince <= own.revision;
  }

  private async request(stateKey: string, path: Path, checks: readonly Check[]): Promise<PartReading> {
    const body = {path: pointerOf(path) || undefined, checks: checks.length > 0 ? checks : undefined};
    const delivery = {signal: this.signal, exactFloats: true, isRead: true};
    try {
      return await this.api.call("POST ~/state/{state_key}/read", {path: {stateKey}, body}, delivery);
    } catch (cause) {
      if (!hasCode(cause, "not_found", "method_not_allowed")) throw cause;
      throw new MoaiFlowError("the hub does not support transactions; upgrade it to a release after 0.6.0", {cause});
    }
  }
}

function fetchedFrom({path, value, check}: PartReading): Fetched {
  return {path: segmentsOf(path), seen: value, check};
}

/** A cursor is an epoch, a hyphen and a revision. */
function positionOf(cursor: string): {epoch: string, revision: bigint} {
  const [, epoch = "", revision = "0"] = /^(.*)-(\d+)$/.exec(cursor) ?? [];
  return {epoch, revision: BigInt(revision)};
}
