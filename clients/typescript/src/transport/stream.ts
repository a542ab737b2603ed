import {parse} from "../json-parser.js";
import {Suspension} from "../platform/suspension.js";
import {fromWire} from "../wire.js";
import type {Endpoint} from "./endpoint.js";
import {parseEvents, ServerEvent} from "./events.js";
import type {Exchange} from "./exchange.js";
import {Fault} from "./fault.js";
import {mediaType} from "./response.js";
import type {Request, Transport} from "./transport.js";

// The hub sends a keep-alive comment every 15 s.
const MAX_SILENCE_MS = 45_000;

/**
 * The events of one connection. Throws a {@link Fault} when it ends, or is silent for the request's timeout. A
 * suspended page closes the connection at once, and throws when it resumes.
 */
export async function*
    readEvents(transport: Transport, endpoint: Endpoint, plain: Request, signal: AbortSignal, onOpen?: () => void):
        AsyncGenerator<ServerEvent, never> {
  const request = {...plain, headers: {accept: "text/event-stream"}, marker: undefined, isUrgent: true};
  let latest: Exchange|undefined;
  const suspension = new Suspension(() => latest?.close());
  try {
    const {exchange, response} = await transport.tokens.authorize(signal, request, async token => {
      latest?.close();
      latest = transport.start(endpoint, request, token, signal);
      const head = await transport.head(latest, request);
      // Without a marker, this throws the error that describes the response.
      if (head.status !== 200 || mediaType(head) !== "text/event-stream") await transport.result(latest, head, request);
      return {exchange: latest, response: head};
    });
    onOpen?.();
    yield* parseEvents(exchange.parts(response, request.timeoutMs ?? Math.max(transport.timeoutMs, MAX_SILENCE_MS)));
    throw new Fault(new Error("the stream was cut off"));
  } catch (error) {
    if (!suspension.hasBegun) throw error;
    await suspension.waitForEnd(signal);
    throw new Fault(new Error("the browser had suspended the page"));
  } finally {
    suspension.dispose();
    latest?.close();
  }
}

/** The caller states the type, because the OpenAPI description does not cover events. */
export function decodeEvent<T>(data: string, exactFloats: boolean): T {
  return fromWire(parseEvent(data, exactFloats));
}

/** Like {@link decodeEvent}, but keeps the names of all fields. */
export function parseEvent<T>(data: string, exactFloats: boolean): T {
  try {
    return parse(data, exactFloats) as unknown as T;
  } catch (cause) {
    throw new Fault(new Error("an event is not valid JSON", {cause}));
  }
}
