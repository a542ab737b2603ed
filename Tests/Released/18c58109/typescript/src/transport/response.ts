// Decides whether a response is the hub's result, the hub's rejection, or the work of another server such as a proxy.

import {errorFor, hasCode, NotTheHubError} from "../errors.js";
import type {Problem} from "../generated/responses.js";
import type {JsonObject} from "../json.js";
import {parse} from "../json-parser.js";
import type {HttpResponse} from "../platform/http.js";
import {fromWire} from "../wire.js";
import {Fault} from "./fault.js";

// A server that asks for an hour is usually back much sooner.
const MAX_RETRY_AFTER_MS = 10_000;

export interface Expectation {
  /** The method and URL, for error messages. */
  request: string;
  /** A field that the result has. Without it, no JSON counts as a result. If it is empty, any object does. */
  marker: string|undefined;
  exactFloats: boolean;
}

export function mediaType(response: HttpResponse): string {
  return (response.headers["content-type"] ?? "").replace(/;.*/, "").trim().toLowerCase();
}

/** Returns the result. Throws a `HubError` for a final rejection, and a {@link Fault} for anything else. */
export function interpret(response: HttpResponse, text: string, expected: Expectation): JsonObject {
  const {status} = response;
  const body = parseObject(response, text, expected.exactFloats);
  const {marker} = expected;
  if (body && status < 300 && marker !== undefined && (marker === "" || marker in body)) return body;

  const retryAfterMs = retryAfter(response);
  if (body && status >= 400 && typeof body.code === "string" && typeof body.detail === "string") {
    const error = errorFor(fromWire<Problem>({...body, status}), expected.request);
    const isTemporary = [408, 429, 503].includes(status) && !hasCode(error, "not_reached");
    throw isTemporary ? new Fault(error, {retryAfterMs}) : error;
  }

  // 501 and 505 will never succeed, and 511 asks for a login to the network.
  const isTemporary = [408, 425, 429].includes(status) || (status >= 500 && ![501, 505, 511].includes(status));
  const {location, server} = response.headers;
  let message = `${server ?? "a server"} responded with ${status} ${excerpt(text)}`;
  if (status >= 300 && status < 400 && location) {
    message = `${expected.request} was redirected to ${location}; use the address at which the hub itself responds`;
  } else if (!isTemporary) {
    message = `${expected.request} did not reach a hub: ${message}; check the hub's address`;
  }
  const hadNoEffect = status === 429 || status === 503;
  throw new Fault(new NotTheHubError(message, status), {retryAfterMs, hadNoEffect, isPermanent: !isTemporary});
}

function parseObject(response: HttpResponse, text: string, exactFloats: boolean): JsonObject|undefined {
  try {
    const value = parse(text, exactFloats);
    return value !== null && Object.getPrototypeOf(value) === Object.prototype ? value as JsonObject : undefined;
  } catch (cause) {
    // A body without a length ends when the connection closes, so only the parser notices that it is incomplete.
    const isCutOff = mediaType(response).endsWith("json") && (text !== "" || response.status < 300);
    if (isCutOff) throw new Fault(new Error("the response was cut off", {cause}));
    return undefined;
  }
}

/** The title of a page, or its first words. */
function excerpt(text: string): string {
  const start = text.slice(0, 8192);
  const words = (/<title[^>]*>([^<]*)/i.exec(start)?.[1] ?? start).replace(/[\s\p{C}]+/gu, " ").trim();
  return words ? `"${words.slice(0, 80)}"` : "and no content";
}

/** Retry-After is a number of seconds, or a date by the sender's clock (RFC 9110, section 10.2.3). */
function retryAfter({headers}: HttpResponse): number {
  const value = headers["retry-after"];
  if (!value) return 0;
  const now = Date.parse(headers.date ?? "") || Date.now();
  const ms = Number.isNaN(Number(value)) ? Date.parse(value) - now : Number(value) * 1000;
  return Math.min(Math.max(ms || 0, 0), MAX_RETRY_AFTER_MS);
}
