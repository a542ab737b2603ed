// Carries a W3C trace context from a task's producer to its handler, if the program has OpenTelemetry installed.

import type {NewTask} from "./generated/requests.js";
import {nodeModule} from "./platform/node-modules.js";
import {utf8Length} from "./platform/utf8.js";
import type {ClaimedTask} from "./tasks.js";

const MAX_HEADER_BYTES = 512;

interface Span {
  recordException(exception: Error): void;
  setStatus(status: {code: number}): unknown;
  end(): void;
}

interface Tracer {
  startActiveSpan<T>(name: string, options: object, parent: object, body: (span: Span) => T): T;
}

/** The parts of `@opentelemetry/api` 1.x that the client uses. */
interface OpenTelemetry {
  context: {active(): object};
  propagation: {inject(context: object, carrier: object): void, extract(context: object, carrier: object): object};
  trace: {getTracer(name: string): Tracer};
  SpanKind: {CONSUMER: number};
  SpanStatusCode: {ERROR: number};
}

const otel = load();

function load(): OpenTelemetry|undefined {
  try {
    return nodeModule("node:module").createRequire(import.meta.url)("@opentelemetry/api") as OpenTelemetry;
  } catch {
    return undefined;
  }
}

export function currentTraceContext(): NewTask["traceContext"] {
  const carrier: Record<string, string> = {};
  otel?.propagation.inject(otel.context.active(), carrier);
  const ifItFits = (header = "") => header && utf8Length(header) <= MAX_HEADER_BYTES ? header : undefined;
  const traceparent = ifItFits(carrier.traceparent);
  return traceparent ? {traceparent, tracestate: ifItFits(carrier.tracestate)} : undefined;
}

/** Runs a handler in a consumer span. Its parent is the task's trace context, or else the worker's. */
export function runTraced(task: ClaimedTask<unknown>, handler: () => unknown): unknown {
  if (!otel) return handler();
  const active = otel.context.active();
  const parent = task.traceContext ? otel.propagation.extract(active, task.traceContext) : active;
  const attributes = {"messaging.system": "moaiflow", "messaging.message.id": task.id};
  const options = {kind: otel.SpanKind.CONSUMER, attributes};
  return otel.trace.getTracer("moaiflow").startActiveSpan("process task", options, parent, async span => {
    try {
      return await handler();
    } catch (error) {
      if (error instanceof Error) span.recordException(error);
      span.setStatus({code: otel.SpanStatusCode.ERROR});
      throw error;
    } finally {
      span.end();
    }
  });
}
