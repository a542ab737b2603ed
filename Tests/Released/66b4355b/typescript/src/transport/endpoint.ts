import * as http from "node:http";
import * as https from "node:https";
import process from "node:process";

import {after} from "../abort.js";

const DEFAULT_URL = "http://127.0.0.1:8420";
/** With several hubs, a hub that has been silent for this long is probed. */
export const PROBE_AFTER_MS = 1500;
const PROBE_TIMEOUT_MS = 2000;
// The hub closes an idle connection after 75 s.
const IDLE_TIMEOUT_MS = 60_000;
// Further requests queue, so that a burst does not exhaust file descriptors.
const MAX_SHARED_CONNECTIONS = 64;

/** The address of one hub, and the connections to it. */
export class Endpoint {
  /** The address without a trailing slash. */
  readonly url: string;
  readonly isSecure: boolean;
  private readonly base: URL;
  private readonly protocol: typeof https;
  private readonly shared: http.Agent;
  private readonly dedicated: http.Agent;
  private probe: Promise<boolean>|undefined;
  private readyAt = -Infinity;

  /** @param hubId If it is given, any other hub at this address rejects the requests. */
  constructor(address: string, readonly hubId?: string) {
    this.base = parseAddress(address.trim());
    this.url = this.base.href.replace(/\/+$/, "");
    this.isSecure = this.base.protocol === "https:";
    this.protocol = this.isSecure ? https : http;
    const options = {keepAlive: true, timeout: IDLE_TIMEOUT_MS};
    this.shared = new this.protocol.Agent({...options, maxSockets: MAX_SHARED_CONNECTIONS});
    this.dedicated = new this.protocol.Agent(options);
  }

  /** @param bypassesQueue For long waits, which would block the queue, and for requests that it must not delay. */
  request(method: string, path: string, headers: Record<string, string>, bypassesQueue: boolean): http.ClientRequest {
    // The path is not parsed as a URL, which would resolve a key named ".." against the swarm.
    const fullPath = this.url.slice(this.base.origin.length) + path;
    const agent = bypassesQueue ? this.dedicated : this.shared;
    return this.protocol.request(this.base, {method, path: fullPath, headers, agent});
  }

  /** Whether the hub responds in time. A proxy that does not forward /readyz counts as a ready hub. */
  async isReady(): Promise<boolean> {
    if (performance.now() - this.readyAt < PROBE_AFTER_MS / 3) return true;
    this.probe ??= this.askReadiness().finally(() => this.probe = undefined);
    return this.probe;
  }

  close(): void {
    this.shared.destroy();
    this.dedicated.destroy();
  }

  private askReadiness(): Promise<boolean> {
    return new Promise(resolve => {
      const request = this.request("GET", "/readyz", {connection: "close"}, true);
      const finish = (isReady: boolean) => {
        cancelTimeout();
        request.destroy();
        if (isReady) this.readyAt = performance.now();
        resolve(isReady);
      };
      const cancelTimeout = after(PROBE_TIMEOUT_MS, () => finish(false));
      request.on("response", ({statusCode}) => finish(statusCode < 502 || statusCode > 504));
      request.on("error", () => finish(false));
      request.end();
    });
  }
}

export function parseEndpoints(urls: string|readonly string[]): Endpoint[] {
  const addresses = typeof urls === "string" ? urls.split(/,\s*(?=https?:\/\/)/) : urls;
  return addresses.map(address => new Endpoint(address));
}

export function defaultEndpoints(): Endpoint[] {
  try {
    return parseEndpoints(process.env.MOAI_FLOW_HUB?.trim() || DEFAULT_URL);
  } catch (error) {
    throw new TypeError(`MOAI_FLOW_HUB is invalid: ${(error as Error).message}`);
  }
}

function parseAddress(address: string): URL {
  // Errors are logged, so they must not show a password or a token.
  const shown = JSON.stringify(address.replace(/^(\w+:\/\/)?[^/]*@/, "$1…@").replace(/[?#].*/s, "?…"));
  const invalid = new TypeError(`${shown} is not the URL of a hub; it must have the form http://127.0.0.1:8420`);
  let url: URL;
  try {
    url = new URL(address);
  } catch {
    throw invalid;
  }
  if (url.protocol !== "http:" && url.protocol !== "https:") throw invalid;
  if (url.username || url.password)
    throw new TypeError(`${shown} cannot have a user or password; pass {token} instead`);
  if (/[?#]/.test(address)) throw new TypeError(`${shown} cannot have a query or a fragment`);
  return url;
}
