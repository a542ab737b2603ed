// HTTP through fetch. The browser pools the connections, and hides why a request has failed.

import {BrowserBlocking} from "./browser-blocking.js";
import type {HttpCall, HttpClient, HttpRequest, HttpResponse, OnHttpError} from "./http.js";

const DOT_SEGMENT = /^[^?]*\/\.\.?(\/|\?|$)/;
const CONNECTION_LIMIT_ADVICE = "check that the hub is running, and that this site's tabs do not hold all six " +
    "connections that a browser allows without HTTP/2";

export class BrowserHttpClient implements HttpClient {
  /** Once the hub has responded, it is known to allow the page's origin. */
  private hasResponded = false;
  /** Exists from the first request until the first response. */
  private blocking: BrowserBlocking|undefined;
  private readonly calls = new Set<AbortController>();

  /** @param url The address without a trailing slash. */
  constructor(private readonly url: string) {}

  start(request: HttpRequest, onError: OnHttpError): HttpCall {
    // The browser would resolve the segment, and so address another route.
    if (DOT_SEGMENT.test(request.path)) throw new TypeError(`a browser cannot send the name "." or ".."; rename it`);
    if (!this.hasResponded) this.blocking ??= new BrowserBlocking(this.url);
    const controller = new AbortController();
    this.calls.add(controller);
    const destroy = () => {
      this.calls.delete(controller);
      controller.abort();
    };
    const response = new Promise<HttpResponse>(resolve => {
      this.send(request, controller.signal, onError).then(received => received && resolve(received), onError);
    });
    // The request stays open, so a response that is already on its way still arrives.
    const finishEarly = () => {};
    return {response, mayHaveArrived: true, finishEarly, destroy};
  }

  adviceFor(symptom: "failure"|"silence"): string|undefined {
    return this.blocking?.advice ?? (symptom === "silence" ? CONNECTION_LIMIT_ADVICE : undefined);
  }

  close(): void {
    this.stopWatching();
    for (const call of this.calls) call.abort();
  }

  private stopWatching(): void {
    this.blocking?.dispose();
    this.blocking = undefined;
  }

  private async send(request: HttpRequest, signal: AbortSignal, onError: OnHttpError): Promise<HttpResponse|void> {
    try {
      return await this.fetch(request, signal);
    } catch (error) {
      if (this.hasResponded || !await this.isListening(signal)) throw error;
    }
    // The hub may have started just now. Every request is safe to repeat.
    return this.fetch(request, signal).catch((error: Error) => {
      const origin = globalThis.location?.origin ?? "ORIGIN";
      onError(error, `the server does not allow this page; start the hub with 'serve --allow-origin ${origin}'`);
    });
  }

  private async fetch(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    const {method, path, headers, body, outlivesPage: keepalive} = request;
    // With "no-store", Chromium also bypasses its cache of preflights. Only the response to a GET could be stored.
    const cache = method === "GET" ? "no-store" : "default";
    const options = {method, headers, body, signal, keepalive, cache, redirect: "manual"} as const;
    const response = await fetch(this.url + path, options);
    this.hasResponded = true;
    this.stopWatching();
    return responseOf(response);
  }

  /** A request without CORS succeeds whenever a server responds, although the page cannot read the response. */
  private isListening(signal: AbortSignal): Promise<boolean> {
    return fetch(`${this.url}/healthz`, {mode: "no-cors", cache: "no-store", signal}).then(() => true, () => false);
  }
}

function responseOf(response: Response): HttpResponse {
  const headers: Record<string, string> = {};
  response.headers.forEach((value, name) => headers[name] = value);
  const read = () => {
    const reader = (response.body ?? new Blob().stream() as unknown as ReadableStream<Uint8Array>).getReader();
    return {next: () => reader.read() as Promise<IteratorResult<Uint8Array>>};
  };
  // The browser hides the status and the target of a redirect.
  return {status: response.type === "opaqueredirect" ? 302 : response.status, headers, read};
}
