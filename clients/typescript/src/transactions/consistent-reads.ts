import type {Api} from "../api.js";
import {segmentsOf} from "../copy/values/tree.js";
import type {Check} from "../generated/requests.js";
import type {Fetched} from "./key-draft.js";
import {Part, PartReading, requestParts} from "./part-requests.js";

// Up to this many checks go with every read. More are sent only if the read has found a newer value.
const MAX_EAGER_CHECKS = 8;

/** The reads of one run of a transaction. They all show the state at one cursor. Do not overlap them. */
export class ConsistentReads {
  private cursor: string|undefined;

  constructor(private readonly api: Api, private readonly signal: AbortSignal) {}

  /**
   * Fetches the first of the parts, and as many more as one response has. Rejects with `check_failed` if no cursor has
   * both these parts and the parts of the earlier reads' `checks`.
   */
  async fetch(parts: readonly Part[], checks: readonly Check[]): Promise<Fetched[]> {
    if (checks.length > MAX_EAGER_CHECKS) {
      const readings = await requestParts(this.api, parts, [], this.signal);
      if (readings.every(reading => this.holdsAtCursor(reading))) return readings.map(fetchedFrom);
    }
    const confirmed = await requestParts(this.api, parts, checks, this.signal);
    this.cursor = confirmed[0]?.cursor;
    return confirmed.map(fetchedFrom);
  }

  private holdsAtCursor({cursor, unchangedSince}: PartReading): boolean {
    const own = positionOf(this.cursor ?? "");
    const read = positionOf(cursor);
    return read.epoch === own.epoch && read.revision >= own.revision && unchangedSince <= own.revision;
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
