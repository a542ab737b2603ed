"""Decides which calls of one run of a handler may start, and when its task is suspended. It has no I/O and no clock."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable

from .._core.errors import HubError
from .._core.models import JSON

_StoredStep = dict[str, JSON]

# The kinds that a handler makes. The hub's own records have other kinds, and names of their own.
_STEP_KINDS = ("step", "spawn", "tasks", "sleep", "proposal", "ask")
_MAX_STEP_NAME_BYTES = 100


def _step_error(code: str, name: str, detail: str) -> HubError:
    """An error in the form of the hub's, so that the task is not retried."""
    return HubError(422, {"code": code, "detail": detail, "step": name})


class _StepTracker:
    """A call is open from `begin` to `end`. An open call either runs or waits. The caller locks."""

    def __init__(self, stored: Iterable[_StoredStep]) -> None:
        self.stored = {step["name"]: step for step in stored if step["kind"] in _STEP_KINDS}
        # For each step that has failed in an earlier run, the stored step that has handled its error.
        self._stored_handlers = {
            failed: step["name"] for step in reversed(self.stored.values()) for failed in step.get("handles", ())}
        self._used: set[str] = set()
        self._open = 0
        # The errors of the calls that have raised, and have not succeeded since.
        self._failed: dict[str, BaseException] = {}
        # The task or thread that got each of those errors, and a new step that it has stored since.
        self._branches: dict[str, object] = {}
        self._handlers: dict[str, str] = {}
        # The waits that the handler has cancelled, such as the loser of a race. A later run may find them ended.
        self._abandoned: set[str] = set()
        # The function that wakes each waiting call. The first of them suspends the task.
        self._waiting: dict[str, Callable[[], object]] = {}
        # The finished step or the error for each call that no longer waits.
        self._outcomes: dict[str, _StoredStep | Exception] = {}
        self._active_at = -math.inf

    def begin(self, name: str, enclosing: str | None) -> None:
        if not isinstance(name, str) or not 0 < len(name.encode()) <= _MAX_STEP_NAME_BYTES:
            detail = f"a step's name must be a string of 1 to {_MAX_STEP_NAME_BYTES} bytes, not {name!r:.200}"
            raise _step_error("invalid", name, detail)
        if enclosing is not None:
            detail = f"the step {name!r} is inside the step {enclosing!r}; move it outside"
            raise _step_error("invalid_step", name, detail)
        if name in self._used:
            detail = f"this run has already used the step name {name!r}; in a loop, add the index to it"
            raise _step_error("invalid_step", name, detail)
        self._used.add(name)
        self._abandoned.discard(name)
        self._open += 1

    def abandon(self, name: str) -> None:
        self._abandoned.add(name)

    def finished(self, name: str, kind: str) -> _StoredStep | None:
        """Returns the step if it is done. Raises `step_changed` if it is of another kind."""
        step = self.stored.get(name)
        if step is not None and step["kind"] != kind:
            raise _step_error(
                "step_changed", name,
                f"the step {name!r} was stored with the kind {step['kind']}, but is now of the kind {kind}; rename it, "
                f"or requeue the task with forget={name!r}")
        return step if step is not None and step["state"] == "done" else None

    def admit(self, name: str, branch: object) -> list[str]:
        """Refuses a new step whose error an earlier run has handled. Returns the failed steps that it handles."""
        if handler := self._stored_handlers.get(name):
            raise _step_error(
                "step_changed", name,
                f"the step {name!r} failed in an earlier run, and does not run again because the step {handler!r} has "
                f"handled the error; catch this error too, or requeue the task with forget={handler!r}")
        return [
            failed for failed in self._failed
            if failed != name and failed not in self._handlers and self._branches[failed] == branch]

    def end(
        self, name: str, now: float, branch: object, *, is_reusable: bool = False, failure: BaseException | None = None
    ) -> None:
        self._open -= 1
        self._waiting.pop(name, None)
        self._outcomes.pop(name, None)
        if is_reusable:
            self._used.discard(name)
        if failure is not None:
            self._failed[name], self._branches[name] = failure, branch
        elif not is_reusable:
            self._failed.pop(name, None)
            self._handlers.pop(name, None)
            for failed in self._failed:
                if self._branches[failed] == branch and name not in self.stored:
                    self._handlers.setdefault(failed, name)
        self._note_activity(now)

    @property
    def is_busy(self) -> bool:
        """Whether a call runs its function or a request."""
        return self._open > len(self._waiting)

    @property
    def handled_failure(self) -> str | None:
        """Why the task must not run again by itself: a step has handled the error of one that might then succeed."""
        reasons = (f"step {step!r} has handled the error of step {failed!r}" for failed, step in self._handlers.items())
        return next(reasons, None)

    @property
    def failure(self) -> Exception | None:
        """The oldest error of a step that would run again."""
        return next((error for error in self._failed.values() if isinstance(error, Exception)), None)

    def repetition(self, name: str, *, holds_lock: bool) -> HubError | None:
        """The error for a wait after which this run would repeat something. The hub checks for writes."""
        if failed := next((each for each in self._failed if each != name), None):
            cause = f"the step {failed!r} would run again, because it has raised; catch the error inside that step"
        elif self._abandoned:
            cause = (
                f"this run has cancelled the wait {min(self._abandoned)!r}, which could win the race in a later run; "
                "give that wait its own time limit instead")
        elif holds_lock:
            cause = "a lock would be lost; release it before the wait"
        else:
            return None
        return _step_error("would_repeat", name, f"the task cannot wait for {name!r}: {cause}")

    # Waiting

    def begin_wait(self, name: str, wake: Callable[[], object], now: float) -> None:
        self._waiting[name] = wake
        self._note_activity(now)

    @property
    def waiting(self) -> list[str]:
        return list(self._waiting)

    def outcome(self, name: str) -> _StoredStep | Exception | None:
        return self._outcomes.get(name)

    def resume(self, name: str, outcome: _StoredStep | Exception) -> None:
        """From now on the call counts as running, so that its branch can reach its next step."""
        if wake := self._waiting.pop(name, None):
            self._outcomes[name] = outcome
            wake()

    def quiet_since(self, name: str) -> float | None:
        """The time since which all open calls have been waiting, if it is up to this call to suspend the task."""
        is_quiet = len(self._waiting) == self._open and next(iter(self._waiting), None) == name
        return self._active_at if is_quiet else None

    def wake_all(self) -> None:
        for wake in self._waiting.values():
            wake()

    def _note_activity(self, now: float) -> None:
        self._active_at = now
        if self._waiting and len(self._waiting) == self._open:
            next(iter(self._waiting.values()))()
