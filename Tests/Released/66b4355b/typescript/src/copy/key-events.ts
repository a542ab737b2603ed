import type {Api} from "../api.js";
import {errorFor, HubError, mayRecover} from "../errors.js";
import {Backoff} from "../transport/backoff.js";
import type {Endpoint} from "../transport/endpoint.js";
import {Fault} from "../transport/fault.js";
import {decodeEvent, readEvents} from "../transport/stream.js";
import {describe, Request} from "../transport/transport.js";

export interface KeyListener {
  /** Also called first on every connection. */
  changed(): void;
  stateRequested(requestId: string): void;
}

/** Follows the event stream of one key across lost connections. It does not keep the process alive. */
export class KeyEvents {
  private readonly request: Request;
  private backoff: Backoff|undefined;

  constructor(
      private readonly api: Api, agentId: string, stateKey: string, private readonly listener: KeyListener,
      private readonly signal: AbortSignal) {
    const parts = {path: {stateKey}, query: {agentId}};
    this.request = api.untypedRequest("GET ~/state/{state_key}/events", parts, {isBackground: true});
  }

  /** Runs until the signal is aborted or an error is permanent, and then rejects. */
  async listen(): Promise<never> {
    const {transport} = this.api;
    while (true) {
      const {endpoint} = transport;
      try {
        await this.read(endpoint);
      } catch (error) {
        this.signal.throwIfAborted();
        const fault = error instanceof HubError && mayRecover(error) ? new Fault(error) : error;
        if (!(fault instanceof Fault)) throw error;
        if (!this.backoff) transport.warn(`reconnecting the stream from ${endpoint.url}: ${fault.summary}`);
        this.backoff ??= new Backoff(Infinity, this.signal, {isBackground: true});
        await transport.failOver(endpoint, fault, this.backoff);
      }
    }
  }

  private async read(endpoint: Endpoint): Promise<void> {
    for await (const {name, data} of readEvents(this.api.transport, endpoint, this.request, this.signal)) {
      const {reason, requestId} = decodeEvent<{reason?: string, requestId?: string}>(data, false);
      if (name === "end" && reason === "deleted") {
        const problem = {type: "about:blank", title: "Not Found", status: 404, detail: "the swarm was deleted"};
        throw errorFor({...problem, code: "unknown_swarm"}, describe(endpoint, this.request));
      }
      if (name === "end") throw new Fault(new Error(`the hub ended the stream: ${reason}`));
      this.backoff = undefined;
      if (name === "changed") this.listener.changed();
      if (name === "state_request" && requestId) this.listener.stateRequested(requestId);
    }
  }
}
