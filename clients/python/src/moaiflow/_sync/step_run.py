# Generated from _async/step_run.py by Tools/generate-python. Do not edit.
"""Coordinates the concurrent steps and waits of one run of a handler, and suspends its task."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator, Callable
from typing import TYPE_CHECKING, NoReturn

from .._core.callers import _running_task
from .._core.encoding import _idempotency_key, _task_path
from .._core.errors import HubError, Unreachable
from .._core.fences import _Fence, _HeldLease
from .._core.models import JSON, Lease
from .._workers.step_tracker import _StepTracker, _StoredStep
from .concurrency import _Inbox
from .edit_waits import _settle_edits
from .reporter import _OUTAGE_DELAY, _is_outage

if TYPE_CHECKING:
    from .member import Member

# Seconds for which all calls must be waiting before the task is suspended, so that another branch of the handler can
# start its next step. A branch that misses it continues only in the next run. The longer time is for threads, and for
# a run with several branches, in which a race between two waits must be decided first.
_QUIET_TIME = 0.001
_QUIET_TIME_OF_BRANCHES = 0.02
# Seconds after which a run that waits for its last steps looks whether it has lost its task.
_LOSS_CHECK_INTERVAL = 0.5
# The errors of a call that a later run raises again without repeating anything.
_STABLE_ERRORS = ("not_applied", "would_repeat", "step_changed")


def _branch() -> object:
    return threading.get_ident(), id(_running_task())


class _StepRun:
    """Any task or thread of the handler can use it."""

    def __init__(self, member: Member, lease: Lease, held: _HeldLease, cancel: Callable[[], object]) -> None:
        self._member = member
        self._lease = lease
        self._held = held
        self._cancel_handler = cancel
        self._runtime = member.swarm.hub._runtime
        # Whether a call has come from a thread, or calls have come from several tasks.
        self.has_branches = False
        self._first_caller = id(_running_task())
        # It guards the attributes below, and is never held during I/O.
        self._lock = threading.Lock()
        self._tracker = _StepTracker(lease._claim.get("steps", ()))
        self._is_closed = False
        # They wake the callers that wait for the response to a suspension, or for the last steps.
        self._blocked: set[Callable[[], object]] = set()

    def close(self) -> None:
        """Ends the waiting calls, and lets no further call start."""
        with self._lock:
            self._is_closed = True
            self._tracker.wake_all()
            for wake in self._blocked:
                wake()

    def finish(self) -> None:
        """Call it after the handler. When it returns, the task is suspended or never will be.

        It lets running steps finish, because one branch of `gather` can fail while the others do work that must not
        be repeated.
        """
        self.close()
        while self._is_unsettled() and not self._held.is_over:
            self._wait_while(self._is_unsettled, _LOSS_CHECK_INTERVAL)

    @property
    def handled_failure(self) -> str | None:
        with self._lock:
            return self._tracker.handled_failure

    def _is_unsettled(self) -> bool:
        return self._held.is_suspending or (self._tracker.is_busy and not self._held.is_suspended)

    def _end(self, name: str, *, is_reusable: bool = False, failure: BaseException | None = None) -> None:
        with self._lock:
            self._tracker.end(name, time.monotonic(), _branch(), is_reusable=is_reusable, failure=failure)
            if self._is_closed:
                for wake in self._blocked:
                    wake()

    @contextlib.contextmanager
    def _calling(self, name: str, kind: str) -> Iterator[_StoredStep | None]:
        """Surrounds one call, and yields its step if that is done."""
        held, fence = self._held, _Fence.current()
        if not self.has_branches and id(_running_task()) != self._first_caller:
            self.has_branches = True
        while True:
            with self._lock:
                is_closed = self._is_closed or held.is_over
                if not (is_closed or held.is_suspending):
                    self._tracker.begin(name, fence.step if fence.lease is held else None)
                    break
            (self._end_caller() if is_closed else self._wait_while(lambda: held.is_suspending, 60.0))
        try:
            yield self._tracker.finished(name, kind)
        except BaseException as error:
            if kind != "step" and not isinstance(error, Exception):
                with self._lock:
                    self._tracker.abandon(name)
                self._end(name, is_reusable=True)
                raise
            is_stable = kind != "step" and isinstance(error, HubError) and error.code in _STABLE_ERRORS
            self._end(name, is_reusable=True, failure=None if is_stable else error)
            raise
        self._end(name)

    def _admit(self, name: str) -> dict[str, JSON]:
        """Returns the fields that a new step's request needs, beside its own."""
        with self._lock:
            handles = self._tracker.admit(name, _branch())
        return {"handles": handles} if handles else {}

    def _end_caller(self) -> NoReturn:
        if self._held.lost is not None:
            raise self._held.lost.with_traceback(None)
        self._runtime.cancel_caller()

    # Requests

    def _post(self, route: str, fields: dict[str, JSON], *, has: str) -> JSON:
        """A finished step is expensive to repeat, so its request outlasts an outage until the run is over."""
        path = f"{_task_path(self._lease.id)}/{route}"
        fields = {"token": self._lease.token} | fields
        key = _idempotency_key()
        while True:
            try:
                return self._member._post(path, fields, key, has=has)
            except (HubError, Unreachable) as error:
                if not _is_outage(error) or self._held.is_over or not self._runtime.sleep(_OUTAGE_DELAY):
                    raise

    def _store(self, name: str, fields: dict[str, JSON]) -> _StoredStep:
        step: _StoredStep = (self._post("steps", {"name": name} | fields, has="step"))["step"]
        if name not in self._tracker.stored:
            self._held.has_progressed = True
        return step

    def _settle_edits(self, *steps: str) -> None:
        """Waits for the edits outside any step, and for those of `steps`."""
        if self._held.edits:
            _settle_edits(self._held, (None, *steps))

    # Waiting

    def _check_can_wait(self, name: str) -> None:
        with self._lock:
            error = self._tracker.repetition(name, holds_lock=bool(self._held.locks))
        if error is not None:
            raise error

    def _until_done(self, step: _StoredStep) -> _StoredStep:
        """Returns only if the wait ends before the task is suspended."""
        if step["state"] == "done":
            return step
        name, inbox, held = step["name"], _Inbox(), self._held
        with self._lock:
            self._tracker.begin_wait(name, inbox.wake, time.monotonic())
        while True:
            with self._lock:
                outcome, is_closed = self._tracker.outcome(name), self._is_closed
                since = None if held.is_suspending else self._tracker.quiet_since(name)
                quiet_time = _QUIET_TIME_OF_BRANCHES if self.has_branches else _QUIET_TIME
                delay = 60.0 if since is None else since + quiet_time - time.monotonic()
                if delay <= 0 and not is_closed:
                    held.is_suspending = True
            if is_closed:
                self._end_caller()
            if isinstance(outcome, Exception):
                raise outcome
            if outcome is not None:
                return outcome
            # The request goes on if this call is cancelled, because its outcome concerns the whole run.
            (inbox.wait(delay) if delay > 0 else self._runtime.finish(self._suspend))

    def _suspend(self) -> None:
        held = self._held
        with self._lock:
            names, failure = self._tracker.waiting, self._tracker.failure
        outcomes: dict[str, _StoredStep | Exception] = {}
        try:
            if failure is not None:
                # The step has failed after these waits began. Unlike `would_repeat`, its own error may be retried.
                outcomes = dict.fromkeys(names, failure)
            elif names:
                self._check_can_wait(names[0])
                self._settle_edits()
                response = self._post("suspend", {"waits": names}, has="state")
                held.is_suspended = response["state"] != "leased"
                outcomes = {step["name"]: step for step in response.get("steps", ()) if step["state"] == "done"}
        except Exception as error:  # noqa: BLE001, because the waiting calls raise it
            outcomes = dict.fromkeys(names, error)
        finally:
            if held.is_suspended:
                self._cancel_handler()
                self.close()
            with self._lock:
                held.is_suspending = False
                for name, outcome in outcomes.items():
                    self._tracker.resume(name, outcome)
                self._tracker.wake_all()
                for wake in self._blocked:
                    wake()

    def _wait_while(self, condition: Callable[[], bool], seconds: float) -> None:
        inbox = _Inbox()
        with self._lock:
            if not condition():
                return
            self._blocked.add(inbox.wake)
        try:
            inbox.wait(seconds)
        finally:
            with self._lock:
                self._blocked.discard(inbox.wake)
