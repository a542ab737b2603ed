"""Decides when a task is retried after its handler has failed."""

from __future__ import annotations

import math

from .._core.errors import _MAX_RETRY_DELAY_MS, HubError, TaskFailure, _failure_detail, _failure_reason, _is_transient
from .._core.fences import _HELD_LEASES
from .._core.models import JSON, Lease

# Seconds by which the hub's clock may fall behind the worker's during a retry delay.
_CLOCK_MARGIN = 0.25
# The statuses with which the hub would also reject the same request of another attempt.
_PERMANENT_STATUSES = (400, 413, 422)


def _check_duration(name: str, milliseconds: float, minimum: int = 0) -> float:
    if not isinstance(milliseconds, (int, float)) or not milliseconds >= minimum:
        raise ValueError(f"{name} must be a number of milliseconds, at least {minimum}, not {milliseconds!r}")
    return milliseconds


def _current_attempt(lease: Lease) -> int:
    """Each new step restarts the count."""
    held = _HELD_LEASES.get(lease.token)
    return 1 if held is not None and held.has_progressed else lease.attempt


def _sole_error(error: BaseException) -> BaseException:
    """Unwraps an exception group with one member, as from a `TaskGroup`. Python 3.10 does not have the class."""
    while type(error).__name__ == "ExceptionGroup" and len(members := list(getattr(error, "exceptions", []))) == 1:
        error = members[0]
    return error


def _failure_fields(error: BaseException, backoff_ms: int = 0) -> dict[str, JSON]:
    """The arguments of `fail` for an exception."""
    cause = _sole_error(error)
    is_permanent = isinstance(cause, HubError) and cause.status in _PERMANENT_STATUSES and not _is_transient(cause)
    failure = cause if isinstance(cause, TaskFailure) else TaskFailure("", retry=not is_permanent)
    after_ms = backoff_ms if failure.after_ms is None else failure.after_ms
    return {
        "reason": _failure_reason(cause), "detail": _failure_detail(error), "retry": failure.retry,
        "after_ms": after_ms if failure.retry else 0}


class _TaskRetries:
    """A worker's backoff, and the retries that it waits for before it considers the queue empty."""

    def __init__(self, delay_ms: float, max_delay_ms: float) -> None:
        self._delay_ms = _check_duration("retry_delay_ms", delay_ms)
        self._max_delay_ms = min(_check_duration("max_retry_delay_ms", max_delay_ms), _MAX_RETRY_DELAY_MS)
        # When each task is ready again at the latest, by task id, in the order of the failures.
        self._due_at: dict[str, float] = {}

    def backoff_ms(self, attempt: int, jitter: float) -> int:
        """The delay after an attempt. It doubles each time, and a `jitter` from 0 to 1 takes off up to half."""
        delay_ms = min(self._delay_ms * 2.0 ** min(attempt - 1, 64), self._max_delay_ms)
        return math.ceil(delay_ms * (1 - jitter / 2))

    def expect(self, task: str, after_ms: int, now: float) -> None:
        """Records a retry, unless the handler postponed it beyond the longest backoff."""
        self._drop_overdue(now)
        if after_ms <= self._max_delay_ms:
            self._due_at[task] = now + after_ms / 1000 + _CLOCK_MARGIN

    def claimed(self, task: str) -> None:
        self._due_at.pop(task, None)

    def are_pending(self, now: float) -> bool:
        self._drop_overdue(now)
        return bool(self._due_at)

    def _drop_overdue(self, now: float) -> None:
        while self._due_at and self._due_at[oldest := next(iter(self._due_at))] <= now:
            del self._due_at[oldest]
