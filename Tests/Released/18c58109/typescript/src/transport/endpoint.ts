import {after} from "../abort.js";
import {BrowserHttpClient} from "../platform/browser-http.js";
import type {HttpClient} from "../platform/http.js";
import {NodeHttpClient} from "../platform/node-http.js";
import {isNode, nodeModule} from "../platform/node-modules.js";

const DEFAULT_URL = "http://127.0.0.1:8420";
/** With several hubs, a hub that has been silent for this long is probed. */
export const PROBE_AFTER_MS = 1500;
const PROBE_TIMEOUT_MS = 2000;

/** The address of one hub, and the connections to it. */
export class Endpoint {
  /** The address without a trailing slash. */
  readonly url: string;
  readonly http: HttpClient;
  private probe: Promise<boolean>|undefined;
  private readyAt = -Infinity;

  /** @param hubId If it is given, any other hub at this address rejects the requests. */
  constructor(address: string, readonly hubId?: string) {
    const base = parseAddress(address.trim());
    this.url = base.href.replace(/\/+$/, "");
    this.http = isNode() ? new NodeHttpClient(base) : new BrowserHttpClient(this.url);
  }

  /** Whether the hub responds in time. A proxy that does not forward /readyz counts as a ready hub. */
  async isReady(): Promise<boolean> {
    if (performance.now() - this.readyAt < PROBE_AFTER_MS / 3) return true;
    this.probe ??= this.askReadiness().finally(() => this.probe = undefined);
    return this.probe;
  }

  close(): void {
    this.http.close();
  }

  private askReadiness(): Promise<boolean> {
    return new Promise(resolve => {
      const request = {method: "GET", path: "/readyz", headers: {}, bypassesQueue: true};
      const call = this.http.start(request, () => finish(false));
      const finish = (isReady: boolean) => {
        cancelTimeout();
        call.destroy();
        if (isReady) this.readyAt = performance.now();
        resolve(isReady);
      };
      const cancelTimeout = after(PROBE_TIMEOUT_MS, () => finish(false));
      void call.response.then(({status}) => finish(status < 502 || status > 504));
    });
  }
}

export function parseEndpoints(urls: string|readonly string[]): Endpoint[] {
  const addresses = typeof urls === "string" ? urls.split(/,\s*(?=https?:\/\/)/) : urls;
  return addresses.map(address => new Endpoint(address));
}

export function defaultEndpoints(): Endpoint[] {
  const named = isNode() ? nodeModule("node:process").env.MOAI_FLOW_HUB : undefined;
  try {
    return parseEndpoints(named?.trim() || DEFAULT_URL);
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
