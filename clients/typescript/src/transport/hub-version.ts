// Tells a hub that is older than the client from a request that is wrong.

import {after} from "../abort.js";
import {errorFor, hasCode, HubError} from "../errors.js";
import type {JsonObject} from "../json.js";
import {VERSION} from "../version.js";
import type {Endpoint} from "./endpoint.js";
import {Exchange} from "./exchange.js";

/** A longer time finds the version over a slower network, but delays the error if the hub has stopped responding. */
const LOOKUP_TIMEOUT_MS = 2000;

/** The lookups that are in flight, and those that have found a current hub. An older hub may be upgraded. */
const lookups = new WeakMap<Endpoint, Promise<string|undefined>>();

/** Whether the hub may have refused the request because it does not know the route, a field or a parameter. */
export function isNotUnderstood(error: unknown): error is HubError {
  return hasCode(error, "not_found", "method_not_allowed", "invalid");
}

/** Returns an error that names both versions if the hub is older than the client, and otherwise `error` itself. */
export async function explainRefusal(error: HubError, endpoint: Endpoint, request: string): Promise<HubError> {
  const lookup = lookups.get(endpoint) ?? askVersion(endpoint).catch(() => undefined);
  lookups.set(endpoint, lookup);
  const version = await lookup;
  if (version !== undefined && !isOlder(version)) return error;
  lookups.delete(endpoint);
  if (version === undefined) return error;
  const detail = `the hub runs MoaiFlow ${version}, but this client is ${VERSION}; upgrade the hub`;
  return errorFor({...error.problem, detail}, request);
}

async function askVersion(endpoint: Endpoint): Promise<string|undefined> {
  const request = {method: "GET", path: "/healthz", headers: {}, bypassesQueue: true};
  const limit = new AbortController();
  const exchange = new Exchange(endpoint, {...request, signal: limit.signal, probes: false, drains: false});
  const cancelLimit = after(LOOKUP_TIMEOUT_MS, () => limit.abort());
  try {
    const response = await exchange.response(Infinity);
    const {version} = JSON.parse(await exchange.text(response, Infinity)) as JsonObject;
    return response.status === 200 && typeof version === "string" && /^\d+\.\d+/.test(version) ? version : undefined;
  } finally {
    cancelLimit();
    exchange.close();
  }
}

/** Only the major and minor numbers count. */
function isOlder(version: string): boolean {
  const numbersOf = (text: string) => text.split(".").map(part => parseInt(part, 10));
  const [major = 0, minor = 0] = numbersOf(version);
  const [ownMajor = 0, ownMinor = 0] = numbersOf(VERSION);
  return major === ownMajor ? minor < ownMinor : major < ownMajor;
}
