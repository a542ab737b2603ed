# Generated from _async/handlers.py by Tools/generate-python. Do not edit.
"""Runs a worker's handlers, and enforces their time limit."""

from __future__ import annotations

import contextlib
import functools
import math
import os
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .._core.encoding import _encode_json
from .._core.errors import HubError, TaskDelay, TaskFailure, Unreachable, _log
from .._core.fences import _HeldLease
from .._core.models import JSON, Lease
from .._core.signals import _is_interrupt
from .._documents.changes import _is_transaction_function
from .._http.waits import _EXIT_TIMEOUT
from .._workers.handler_exits import _HandlerExit
from .._workers.scopes import _Scope
from .._workers.task_retries import _check_duration, _current_attempt
from .._workers.tracing import _attempt_span, _Span
from .concurrency import _Executor
from .edit_waits import _settle_edits
from .steps import _Steps

if TYPE_CHECKING:
    from .member import Member

# The most handlers that run on after their time limit without occupying a slot.
_MAX_ABANDONED = 100
# The most seconds between two checks that count toward a time limit. A longer gap means that the worker was blocked,
# and one handler that blocks it must not use up the time of the others.
_MAX_CLOCK_STEP = 0.2
# How long a claimed task waits for the handlers that use its files: one day.
_TASK_FILES_WAIT_MS = 86_400_000
_NO_SPAN = contextlib.nullcontext()


@dataclass
class _Run:
    """One call of the handler."""

    lease: Lease
    done: Callable[[bytes, BaseException | None], None]
    # The end of the time limit, and after that the end of the time to clean up.
    deadline: float
    # A thread can suspend its task before `start` has set this.
    cancel: Callable[[], bool] = lambda: False
    has_started: bool = False
    has_timed_out: bool = False
    span: _Span | None = None


class _Handlers:
    """The running handlers of one worker."""

    def __init__(
        self, member: Member, executor: _Executor, handler: Callable[[Lease], JSON], timeout_ms: int | None,
        capability: str | None,
    ) -> None:
        self._member = member
        self._capability = capability
        # Keeps two threads of a handler from both creating its steps.
        self._steps_lock = threading.Lock()
        self._executor = executor
        self._handler = executor.adapt_blocking(handler)
        self._timeout_ms = math.inf if timeout_ms is None else _check_duration("timeout_ms", timeout_ms, 1)
        # The handlers whose outcome is still open, by lease token.
        self._runs: dict[str, _Run] = {}
        self._abandoned = 0
        self._process = os.getpid()
        # The seconds that count toward time limits.
        self._clock = 0.0
        self._clock_read_at = time.monotonic()

    @property
    def are_running(self) -> bool:
        return bool(self._runs)

    @property
    def have_deadlines(self) -> bool:
        """Whether the worker must call `enforce_time_limit` about ten times per second."""
        return self._timeout_ms < math.inf and self.are_running

    @property
    def occupied_slots(self) -> int:
        return len(self._runs) + max(0, self._abandoned - _MAX_ABANDONED)

    def start(
        self, lease: Lease, held: _HeldLease, enclosure: _Scope, done: Callable[[bytes, BaseException | None], None]
    ) -> Callable[[], bool]:
        """Starts a handler, and later calls `done` once with the encoded completion or the error.

        Returns a function that tries to cancel the handler, and returns whether that is possible.
        """
        held.handlers = self
        run = _Run(lease, done, self._read_clock() + self._timeout_ms / 1000)
        self._runs[lease.token] = run
        run.cancel = self._executor.start(
            functools.partial(self._handle, held, enclosure, run), functools.partial(self._finished, lease))
        return run.cancel

    def call_steps(self, held: _HeldLease, method: str, arguments: tuple[Any, ...]) -> Any:
        """Makes a call of `Lease`, from any thread. A run that makes none never creates its steps."""
        if os.getpid() != self._process:
            raise RuntimeError("a forked process cannot make steps or waits; start it within a step instead")
        if held.steps is None:
            with self._steps_lock:
                if (run := self._runs.get(held.token)) is None:
                    raise held.lost or RuntimeError("steps and waits work only while their handler is running")
                held.steps = held.steps or _Steps(self._member, run.lease, held, lambda: run.cancel())
        return self._executor.call_steps(held.steps, method, arguments)

    def enforce_time_limit(self) -> None:
        if not self.have_deadlines:
            return
        now = self._read_clock()
        for token in [token for token, run in self._runs.items() if run.has_started and run.deadline <= now]:
            run = self._runs[token]
            if run.span is not None and not run.has_timed_out:
                run.span.fail(self._timeout_error())
            if not run.has_timed_out and run.cancel():
                # The handler gets a moment to clean up, so that it does not overlap with the next attempt.
                run.has_timed_out = True
                run.deadline = now + _EXIT_TIMEOUT
            else:
                self._abandon(token)

    def close(self) -> None:
        self._executor.close()

    def _handle(self, held: _HeldLease, enclosure: _Scope, run: _Run) -> bytes:
        """Runs the handler. Encoding the result here makes an invalid one fail only its own task."""
        lease = run.lease
        try:
            enclosure.enter_handler(lease.token)
            if enclosure.blocks and lease.files:
                # Inside a block, the hub keeps handlers apart by their reservations, but not by their tasks' files.
                self._member.lock(*lease.files, lease=lease.token, wait_ms=_TASK_FILES_WAIT_MS)
                run.deadline = self._clock + self._timeout_ms / 1000
            held.fence().adopt()
            run.has_started = True
            run.span = _attempt_span(lease, self._capability)
            with run.span or _NO_SPAN:
                result = self._call_handler(lease, held)
        except (SystemExit, KeyboardInterrupt) as error:
            if _is_interrupt(error) or os.getpid() != self._process:
                raise
            raise _HandlerExit(error, has_attempts_left=self._has_attempts_left(lease)) from error
        return _encode_json({"token": lease.token} if result is None else {"token": lease.token, "result": result})

    def _call_handler(self, lease: Lease, held: _HeldLease) -> JSON:
        """Returns the result that the worker must report. After a suspension, the handler's outcome does not count."""
        try:
            result = self._handler(lease)
        except Exception as error:
            if self._is_suspended(held):
                return None
            if held.steps is not None and not isinstance(error, TaskDelay) and (handled := held.steps.handled_failure):
                raise TaskFailure(f"not retried, because {handled}: {error!r}", retry=False) from error
            raise
        if held.steps is not None and self._is_suspended(held):
            return None
        if _is_transaction_function(result):
            # Like any other result, it outlasts an outage, until the worker exits.
            self._member._complete_with(lease.token, result, patience=math.inf)
            return None
        if held.edits:
            _settle_edits(held)
        return result

    @staticmethod
    def _is_suspended(held: _HeldLease) -> bool:
        if held.steps is not None:
            held.steps.finish()
        return held.is_suspended

    def _has_attempts_left(self, lease: Lease) -> bool:
        try:
            task = self._member.swarm.task(lease.id)
        except (HubError, Unreachable):
            return False
        return task is not None and _current_attempt(lease) < task["max_attempts"]

    def _finished(self, lease: Lease, completion: bytes, error: BaseException | None) -> None:
        run = self._runs.pop(lease.token, None)
        if run is None:
            self._abandoned -= 1
        else:
            run.done(completion, self._timeout_error() if run.has_timed_out else error)

    def _abandon(self, token: str) -> None:
        self._abandoned += 1
        if self._abandoned == _MAX_ABANDONED + 1:
            _log.warning(
                "%d handlers are still running after their time limit, so further ones keep their slots; add timeouts "
                "to the calls that they make", _MAX_ABANDONED)
        run = self._runs.pop(token)
        if run.span is not None:
            run.span.end()
        run.done(b"", self._timeout_error())

    def _timeout_error(self) -> TimeoutError:
        return TimeoutError(f"the handler exceeded its time limit of {self._timeout_ms} ms")

    def _read_clock(self) -> float:
        now = time.monotonic()
        self._clock += min(now - self._clock_read_at, _MAX_CLOCK_STEP)
        self._clock_read_at = now
        return self._clock
