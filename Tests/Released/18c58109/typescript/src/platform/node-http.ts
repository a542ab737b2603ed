// HTTP through Node's own modules. Unlike fetch, they can half-close a connection and let the process exit.

import type {Agent, ClientRequest, IncomingMessage} from "node:http";

import type {HttpCall, HttpClient, HttpRequest, HttpResponse, OnHttpError} from "./http.js";
import {nodeModule} from "./node-modules.js";
import {encodeUtf8} from "./utf8.js";

// The hub closes an idle connection after 75 s.
const IDLE_TIMEOUT_MS = 60_000;
// Further requests queue, so that a burst does not exhaust file descriptors.
const MAX_SHARED_CONNECTIONS = 64;
const TLS_ERROR = /CERT|^ERR_SSL_|^ERR_TLS_|^EPROTO$|^UNABLE_TO_/;

export class NodeHttpClient implements HttpClient {
  private readonly isSecure: boolean;
  private readonly protocol: typeof import("node:https");
  private readonly shared: Agent;
  private readonly dedicated: Agent;

  constructor(private readonly base: URL) {
    this.isSecure = base.protocol === "https:";
    this.protocol = nodeModule(this.isSecure ? "node:https" : "node:http");
    const options = {keepAlive: true, timeout: IDLE_TIMEOUT_MS};
    this.shared = new this.protocol.Agent({...options, maxSockets: MAX_SHARED_CONNECTIONS});
    this.dedicated = new this.protocol.Agent(options);
  }

  start(given: HttpRequest, onError: OnHttpError): HttpCall {
    // The path is not parsed as a URL, which would resolve a key named ".." against the swarm.
    const path = this.base.pathname.replace(/\/+$/, "") + given.path;
    const agent = given.bypassesQueue ? this.dedicated : this.shared;
    const body = given.body === undefined ? undefined : encodeUtf8(given.body);
    const headers: Record<string, string> = {"accept-encoding": "identity", ...given.headers};
    if (body) headers["content-length"] = String(body.length);
    const request = this.protocol.request(this.base, {method: given.method, path, headers, agent});
    const call = new NodeHttpCall(request, this.isSecure, given.isBackground ?? false, onError);
    request.end(body);
    return call;
  }

  close(): void {
    this.shared.destroy();
    this.dedicated.destroy();
  }
}

class NodeHttpCall implements HttpCall {
  readonly response: Promise<HttpResponse>;
  mayHaveArrived = false;

  constructor(private readonly request: ClientRequest, isSecure: boolean, isBackground: boolean, onError: OnHttpError) {
    request.on("socket", socket => {
      if (isBackground) socket.unref();
      this.mayHaveArrived = !socket.connecting;
      if (socket.connecting) socket.once(isSecure ? "secureConnect" : "connect", () => this.mayHaveArrived = true);
    });
    request.on("error", error => {
      const isTlsError = !this.mayHaveArrived && TLS_ERROR.test((error as {code?: string}).code ?? "");
      onError(error, isTlsError ? "check the address and its TLS certificate" : undefined);
    });
    this.response = new Promise(resolve => request.on("response", message => resolve(responseOf(message))));
  }

  finishEarly(): void {
    this.request.socket?.end();
  }

  destroy(): void {
    this.request.destroy();
  }
}

function responseOf(message: IncomingMessage): HttpResponse {
  // Some proxies compress even though the client does not ask for it.
  const isCompressed = /^(x-)?gzip$|^deflate$/i.test(message.headers["content-encoding"] ?? "");
  const unzip = () => nodeModule("node:stream").pipeline(message, nodeModule("node:zlib").createUnzip(), () => {});
  const read = () => (isCompressed ? unzip() : message)[Symbol.asyncIterator]();
  return {status: message.statusCode, headers: message.headers, read};
}
