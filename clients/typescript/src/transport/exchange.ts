import {after, onAbort} from "../abort.js";
import {MoaiFlowError} from "../errors.js";
import type {HttpCall, HttpRequest, HttpResponse} from "../platform/http.js";
import {Endpoint, PROBE_AFTER_MS} from "./endpoint.js";
import {Fault} from "./fault.js";

/** The most text that the client buffers for one response or one event. */
export const MAX_TEXT_LENGTH = 256 * 1024 * 1024;
// How long an aborted request waits for the hub to report what it has already granted.
const DRAIN_MS = 1000;

export interface Attempt extends HttpRequest {
  signal: AbortSignal;
  /** Whether to probe a silent hub. A timeout alone cannot tell a frozen hub from a long wait. */
  probes: boolean;
  /** Whether an abort half-closes the connection. The hub then ends its wait and responds. */
  drains: boolean;
}

/** One HTTP request and its response. Network errors, timeouts and aborts reject with a {@link Fault}. */
export class Exchange {
  private readonly call: HttpCall;
  private readonly cleanups: Array<() => void> = [];
  private fault: Fault|undefined;
  private interrupt: ((fault: Fault) => void)|undefined;

  constructor(readonly endpoint: Endpoint, private readonly attempt: Attempt) {
    this.call = endpoint.http.start(attempt, (error, advice) => this.fail(error, advice));
    this.cleanups.push(onAbort(attempt.signal, () => this.abort()));
  }

  get signal(): AbortSignal {
    return this.attempt.signal;
  }

  /** Waits for the status and the headers. */
  response(timeoutMs: number): Promise<HttpResponse> {
    return this.watch(this.call.response, timeoutMs);
  }

  /** The body as it arrives. Time that the consumer spends between parts does not count as silence. */
  async * parts(response: HttpResponse, silenceMs: number): AsyncGenerator<string, void> {
    const bytes = response.read();
    const decoder = new TextDecoder();
    while (true) {
      const part = await this.watch(bytes.next(), silenceMs);
      if (part.done) return;
      yield decoder.decode(part.value, {stream: true});
    }
  }

  async text(response: HttpResponse, silenceMs: number): Promise<string> {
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
    this.call.destroy();
  }

  private abort(): void {
    const giveUp = () => this.fail(new Error("the request was aborted"));
    if (!this.attempt.drains || !this.call.mayHaveArrived) return giveUp();
    this.call.finishEarly();
    this.cleanups.push(after(DRAIN_MS, giveUp));
  }

  /** @param remedy Given if a retry will not help. */
  private fail(error: Error, remedy?: string, symptom: "failure"|"silence" = "failure"): void {
    const isPermanent = remedy !== undefined;
    const advice = remedy ?? this.endpoint.http.adviceFor?.(symptom);
    this.fault ??= new Fault(error, {hadNoEffect: isPermanent || !this.call.mayHaveArrived, isPermanent, advice});
    this.interrupt?.(this.fault);
    this.call.destroy();
  }

  /** Waits for one step of the exchange, unless the exchange fails or the hub stays silent. */
  private async watch<T>(step: Promise<T>, limitMs: number): Promise<T> {
    const timeOut = () => this.fail(new Error(`no response within ${Math.round(limitMs)} ms`), undefined, "silence");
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
