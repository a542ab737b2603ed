"""Carries a W3C trace context from a task's producer to its handler, if OpenTelemetry's API is installed."""

from __future__ import annotations

import contextlib
import functools
import importlib

from .._core.models import JSON, Lease

_MAX_TRACE_FIELD_BYTES = 512


class _OpenTelemetry:
    """The parts of the API that the client uses."""

    def __init__(self) -> None:
        trace = importlib.import_module("opentelemetry.trace")
        w3c = importlib.import_module("opentelemetry.trace.propagation.tracecontext")
        self.context = importlib.import_module("opentelemetry.context")
        # The hub stores the W3C format, whichever propagators the program has configured.
        self.propagator = w3c.TraceContextTextMapPropagator()
        self.tracer = trace.get_tracer("moaiflow")
        self.consumer = trace.SpanKind.CONSUMER


@functools.cache
def _open_telemetry() -> _OpenTelemetry | None:
    try:
        return _OpenTelemetry()
    except ImportError:
        return None


def _trace_fields() -> dict[str, JSON]:
    """The fields that link a new task to the current span."""
    carrier: dict[str, str] = {}
    if api := _open_telemetry():
        api.propagator.inject(carrier)
    context = {name: value for name, value in carrier.items() if len(value.encode()) <= _MAX_TRACE_FIELD_BYTES}
    return {"trace_context": context} if "traceparent" in context else {}


def _consumer_span(lease: Lease) -> contextlib.AbstractContextManager[object]:
    """A span for one attempt. Its parent is the producer's span, or else the worker's."""
    api = _open_telemetry()
    if api is None:
        return contextlib.nullcontext()
    parent = api.propagator.extract(lease.trace_context or {}, api.context.get_current())
    attributes = {"messaging.system": "moaiflow", "messaging.message.id": lease.id, "moaiflow.attempt": lease.attempt}
    span: contextlib.AbstractContextManager[object] = api.tracer.start_as_current_span(
        "process task", parent, api.consumer, attributes)
    return span
