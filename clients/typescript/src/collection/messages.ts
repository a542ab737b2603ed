// The messages of "Collections" in docs/internals/CopyProtocol.md. Their numbers are exact.

import type {JsonObject} from "../json.js";

export interface CollectionQuery {
  source: "state"|"questions";
  prefix?: string;
  fields?: readonly string[];
  where?: Record<string, readonly unknown[]>;
}

export interface RowsUpdate {
  cursor: string;
  /** Whole rows by key. Null removes a row. */
  rows: JsonObject;
  opened?: boolean;
  /** Whether the rows replace all earlier ones. */
  reset?: boolean;
}
