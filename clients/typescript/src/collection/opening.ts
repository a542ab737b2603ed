import type {Api} from "../api.js";
import {freeze} from "../copy/values/frozen.js";
import {Json, stringify} from "../json.js";
import {parse} from "../json-parser.js";
import type {ReadOptions} from "../options.js";
import {Collection} from "./collection.js";
import type {CollectionQuery} from "./messages.js";
import {RowTable} from "./rows.js";
import {CollectionSession} from "./session.js";
import {StoredCollection} from "./stored-collection.js";

interface Opening extends ReadOptions {
  store?: string;
  /** Whose `clearStores` removes the store. Without it, any agent's does. */
  agent: string|undefined;
  /** Runs before the row is made read-only. */
  convert?: (row: Json) => Json;
  parse?: (row: unknown) => unknown;
}

export async function openCollection<Row>(
    api: Api, given: CollectionQuery, opening: Opening): Promise<Collection<Row>> {
  const {store, agent = "", signal, convert = row => row, parse: check = row => row} = opening;
  if (typeof check !== "function") throw new TypeError("parse must be a function that takes a row");
  signal?.throwIfAborted();
  // Each reconnection must send the same query, even if the program changes its objects.
  const query = parse(stringify(given), true) as unknown as CollectionQuery;
  const table = new RowTable(row => check(freeze(convert(row), api.transport.exactFloats)));
  if (store !== undefined)
    return new Collection(await StoredCollection.open(api, query, table, {store, agent}, signal));
  const session = new CollectionSession(api, query, table);
  await session.open(signal);
  return new Collection(session);
}
