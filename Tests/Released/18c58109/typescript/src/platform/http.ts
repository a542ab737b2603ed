// What the transport needs from an HTTP implementation. Node and browsers each have one.

import type {Liveness} from "../abort.js";

export interface HttpRequest extends Liveness {
  method: string;
  /** The path and the query, below the hub's address. */
  path: string;
  headers: Record<string, string>;
  body?: string;
  /** For long waits, which would block the queue, and for requests that it must not delay. */
  bypassesQueue: boolean;
  /** Whether a browser finishes the request after its page has closed. The body must be small. */
  outlivesPage?: boolean;
}

export interface HttpResponse {
  status: number;
  /** By lowercase name. */
  headers: Record<string, string|undefined>;
  /** The decompressed body. Call it once. */
  read(): AsyncIterator<Uint8Array>;
}

/** One request in flight. */
export interface HttpCall {
  /** Stays pending if the call fails. */
  readonly response: Promise<HttpResponse>;
  /** False if the server has certainly not received the request. */
  readonly mayHaveArrived: boolean;
  /** Asks the hub to end its wait and respond. */
  finishEarly(): void;
  /** Closes the connection, unless the response was read to its end. */
  destroy(): void;
}

/** @param advice Given if a retry will not help. It tells the user what to do. */
export type OnHttpError = (error: Error, advice?: string) => void;

/** The connections to one hub. */
export interface HttpClient {
  start(request: HttpRequest, onError: OnHttpError): HttpCall;
  /** What the user should check if requests fail or get no response. It is undefined if nothing special is known. */
  adviceFor?(symptom: "failure"|"silence"): string|undefined;
  close(): void;
}
