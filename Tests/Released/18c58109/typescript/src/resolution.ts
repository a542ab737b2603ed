import type {Api} from "./api.js";
import {restoreFloats, withPlainNumbers} from "./floats.js";
import {Json, JsonObject, stringify} from "./json.js";
import {parse} from "./json-parser.js";
import type {ReadOptions} from "./options.js";
import type {Result} from "./route-types.js";
import {fromWire} from "./wire.js";

export type CrdtType = "counter"|"set"|"map"|"register";
export type Strategy = "lww"|"vector"|"crdt";

/** One agent's version of a key. */
export interface StateVersion<Value = Json> {
  key: string;
  value: Value;
  agent: string;
  version: number;
  timestamp: Date;
  /** Orders versions within one millisecond. */
  logical?: number;
  /** The number of writes by each agent that this version includes. */
  vectorClock?: Record<string, number>;
  /** Without it, the `crdt` strategy infers the type from the values. */
  crdtType?: CrdtType;
  metadata?: JsonObject;
  /** In a result, records each agent's contribution. Do not change it. */
  crdtState?: unknown;
}

export interface Resolution<Value = Json> {
  value: Value;
  /** To merge more versions later, include this version unchanged. */
  version: StateVersion<Value>;
  /** With the `vector` strategy, the other concurrent versions, newest first. */
  siblings: Array<StateVersion<Value>>;
  /** The versions that lost, in whole or in a map field, each with the rule that decided. */
  discarded: Array<{agent: string, version: number, rule: string}>;
}

type WireVersion = Result<"POST /v1/resolve">;
type Versions = ReadonlyArray<StateVersion<unknown>>;

/** The value of each returned version as the hub wrote it, so that `1.0` does not go back as `1`. */
const exactValues = new WeakMap<object, Json>();

/** @internal */
export async function resolve(
    api: Api, versions: Versions, strategy: Strategy, {signal}: ReadOptions): Promise<Resolution> {
  const body = {strategy, versions: versions.map(encode)};
  const {siblings, ...result} = await api.call("POST /v1/resolve", {body}, {signal, exactFloats: true});
  const {exactFloats} = api.transport;
  const {stateKey, metadata} = result;
  const version = decode(result, exactFloats);
  const losers = fromWire<Array<{agentId: string, version: number, rule: string}>>(metadata?.discarded ?? []);
  return {
    value: version.value,
    version,
    siblings: fromWire<WireVersion[]>(siblings ?? []).map(each => decode({...each, stateKey}, exactFloats)),
    discarded: losers.map(({agentId, ...rest}) => ({agent: agentId, ...rest})),
  };
}

/** @internal */
export async function detectConflicts(
    api: Api, versions: Versions, options: ReadOptions&{strategy?: Strategy}): Promise<string[]> {
  const body = {strategy: options.strategy, versions: versions.map(encode)};
  return (await api.call("POST /v1/detect", {body}, {signal: options.signal})).conflicts;
}

function encode(version: StateVersion<unknown>) {
  const {key, agent, ...fields} = version;
  const value = restoreFloats(exactValues.get(version), parse(stringify(version.value)));
  return {...fields, value, stateKey: key, agentId: agent};
}

function decode({stateKey, agentId, timestamp, ...fields}: WireVersion, exactFloats: boolean): StateVersion {
  const version = {...fields, key: stateKey, agent: agentId, timestamp: new Date(timestamp)};
  if (exactFloats) return version;
  exactValues.set(version, fields.value);
  version.value = withPlainNumbers(fields.value);
  if (fields.metadata) version.metadata = withPlainNumbers(fields.metadata) as JsonObject;
  return version;
}
