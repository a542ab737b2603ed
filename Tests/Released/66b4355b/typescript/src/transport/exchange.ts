import type {ClientRequest, IncomingMessage} from "node:http";
import {pipeline} from "node:stream";
import {createUnzip} from "node:zlib";

import {after, Liveness, onAbort} from "../abort.js";
import {MoaiFlowError} from "../errors.js";
import {Endpoint, PROBE_AFTER_MS} from "./endpoint.js";
import {Fault} from "./fault.js";

/** The most text that the client buffers for one response or one event. */
export const MAX_TEXT_LENGTH = 256 * 1024 * 1024;
// How long an aborted request waits for the hub to report what it has already granted.
const DRAIN_MS = 1000;
const TLS_ERROR = /CERT|^ERR_SSL_|^ERR_TLS_|^EPROTO$|^UNABLE_TO_/;

export interface Attempt extends Liveness {
  method: string;
  path: string;
  headers: Record<string, string>;
  body: Uint8Array|undefined;
  signal: AbortSignal;
  bypassesQueue: boolean;
  /** Whether to probe a silent hub. A timeout alone cannot tell a frozen hub from a long wait. */
  probes: boolean;
  /** Whether an abort half-closes the connection. The hub then ends its wait and responds. */
  drains: boolean;
}

/** One HTTP request and its response. Network errors, timeouts and aborts reject with a {@link Fault}. */
export class Exchange {
  private readonly request: ClientRequest;
  private readonly head: Promise<IncomingMessage>;
  private readonly cleanups: Array<() => void> = [];
  private isConnected = false;
  private fault: Fault|undefined;
  private interrupt: ((fault: Fault) => void)|undefined;

  constructor(readonly endpoint: Endpoint, private readonly attempt: Attempt) {
    this.request = endpoint.request(attempt.method, attempt.path, attempt.headers, attempt.bypassesQueue);
    this.request.on("socket", socket => {
      if (attempt.isBackground) socket.unref();
      this.isConnected = !socket.connecting;
      if (socket.connecting)
        socket.once(endpoint.isSecure ? "secureConnect" : "connect", () => this.isConnected = true);
    });
    this.request.on("error", error => this.fail(error));
    this.head = new Promise(resolve => this.request.on("response", resolve));
    this.request.end(attempt.body);
    this.cleanups.push(onAbort(attempt.signal, () => this.abort()));
  }

  /** Waits for the status and the headers. */
  response(timeoutMs: number): Promise<IncomingMessage> {
    return this.watch(this.head, timeoutMs);
  }

  /** The body as it arrives. Time that the consumer spends between parts does not count as silence. */
  async * parts(response: IncomingMessage, silenceMs: number): AsyncGenerator<string, void> {
    // Some proxies compress even though the client does not ask for it.
    const isCompressed = /^(x-)?gzip$|^deflate$/i.test(response.headers["content-encoding"] ?? "");
    const bytes = (isCompressed ? pipeline(response, createUnzip(), () => {}) : response)[Symbol.asyncIterator]();
    const decoder = new TextDecoder();
    while (true) {
      const part = await this.watch(bytes.next(), silenceMs);
      if (part.done) return;
      yield decoder.decode(part.value, {stream: true});
    }
  }

  async text(response: IncomingMessage, silenceMs: number): Promise<string> {
    let text = "";
    for await (const part of this.parts(response, silenceMs)) {
      text += part;
      if (text.length > MAX_TEXT_LENGTH) throw new MoaiFlowError("the response exceeds 256 MiB; ask for fewer items");
    }
    return text;
  }

  /** Closes the connection, unless the response was read to its end and the connection is back in the pool. */
  close(): void {
    for (const cleanup of this.cleanups) cleanup();
    this.request.destroy();
  }

  private abort(): void {
    const giveUp = () => this.fail(new Error("the request was aborted"));
    if (!this.attempt.drains || !this.isConnected) return giveUp();
    this.request.socket?.end();
    this.cleanups.push(after(DRAIN_MS, giveUp));
  }

  private fail(error: Error): void {
    const isPermanent = !this.isConnected && TLS_ERROR.test((error as {code?: string}).code ?? "");
    this.fault ??= new Fault(error, {hadNoEffect: !this.isConnected, isPermanent});
    this.interrupt?.(this.fault);
    this.request.destroy();
  }

  /** Waits for one step of the exchange, unless the exchange fails or the hub stays silent. */
  private async watch<T>(step: Promise<T>, limitMs: number): Promise<T> {
    const timeOut = () => this.fail(new Error(`no response within ${Math.round(limitMs)} ms`));
    const cancelTimeout = after(limitMs, timeOut, this.attempt);
    let isWaiting = true;
    const probe = async () => {
      const isReady = await this.endpoint.isReady();
      if (!isWaiting) return;
      if (isReady) {
        cancelProbe = after(PROBE_AFTER_MS, probe, this.attempt);
      } else {
        this.fail(new Error("the hub stopped responding, or is not ready"));
      }
    };
    let cancelProbe = this.attempt.probes ? after(PROBE_AFTER_MS, probe, this.attempt) : undefined;
    try {
      return await new Promise<T>((resolve, reject) => {
        this.interrupt = reject;
        step.then(resolve, (cause: unknown) => this.fail(new Error("the response was cut off", {cause})));
        if (this.fault) reject(this.fault);
      });
    } finally {
      isWaiting = false;
      cancelTimeout();
      cancelProbe?.();
    }
  }
}
