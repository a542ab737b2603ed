"""Decides whether a handler's `sys.exit` is the fault of its task or of the program."""

from __future__ import annotations

from .._core.models import Lease

# After this many tasks in a row have exited, the worker stops. A lower number lets a few adjacent bad tasks stop it. A
# higher number calls a broken handler more often.
_MAX_EXITS_IN_A_ROW = 10


class _HandlerExit(Exception):
    """Carries a SystemExit or KeyboardInterrupt out of a handler, because either would stop an event loop."""

    def __init__(self, reason: BaseException, *, has_attempts_left: bool) -> None:
        self.reason = reason
        self.has_attempts_left = has_attempts_left

    @property
    def failure(self) -> RuntimeError:
        """The error with which the attempt fails."""
        error = RuntimeError(f"the handler tried to exit with {self.reason!r}")
        error.__cause__ = self.reason
        return error


_Exited = tuple[Lease, _HandlerExit]


class _HandlerExits:
    """The tasks whose handler has exited. The worker keeps their leases until other tasks show where the fault is.

    The methods that return tasks hand them back to the worker, which must fail or release them.
    """

    def __init__(self) -> None:
        self.undecided: list[_Exited] = []
        # Whether any call of the handler has ended without an exit.
        self.handler_has_worked = False
        # The ids of the tasks that have exited since the last such call.
        self._in_a_row: set[str] = set()

    @property
    def are_too_many(self) -> bool:
        return bool(self.undecided) and len(self._in_a_row) >= _MAX_EXITS_IN_A_ROW

    def exited(self, lease: Lease, error: _HandlerExit) -> list[_Exited]:
        """Returns the tasks that are at fault."""
        if self.handler_has_worked and lease.attempt > 1:
            # The retries of bad tasks gather at the end of a queue, so they are no evidence against the handler.
            return [(lease, error)]
        self.undecided.append((lease, error))
        self._in_a_row.add(lease.id)
        return []

    def ended_without_exit(self) -> list[_Exited]:
        """Returns the tasks that are at fault."""
        self.handler_has_worked = True
        self._in_a_row.clear()
        return self.take()

    def take(self) -> list[_Exited]:
        exited = self.undecided
        self.undecided = []
        return exited
