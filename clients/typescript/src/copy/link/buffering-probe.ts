import {after} from "../../abort.js";
import type {HttpCall} from "../../platform/http.js";
import type {Endpoint} from "../../transport/endpoint.js";

const BUFFERING_ADVICE = "the hub responds to other requests, but its event stream does not arrive; " +
    "turn off response buffering in the proxy in front of it";

/** Tells a stream that a proxy holds back from a hub that does not respond, by sending a plain request. */
export class BufferingProbe {
  /** Set once the plain request has succeeded. */
  advice: string|undefined;
  private call: HttpCall|undefined;
  private cancelTimer: (() => void)|undefined;

  /** Call it when the stream is requested. */
  start(endpoint: Endpoint, delayMs: number): void {
    const request = {method: "GET", path: "/readyz", headers: {}, bypassesQueue: true, isBackground: true};
    const send = () => {
      this.call = endpoint.http.start(request, () => {});
      void this.call.response.then(({status}) => {
        // A proxy that does not forward /readyz still responds.
        if (status < 500) this.advice = BUFFERING_ADVICE;
        this.call?.destroy();
      });
    };
    this.cancelTimer = after(delayMs, send, request);
  }

  /** Call it once the stream is ready or has ended. */
  cancel(): void {
    this.cancelTimer?.();
    this.call?.destroy();
  }
}
