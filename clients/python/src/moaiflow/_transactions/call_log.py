"""Decides whether the calls of one run of a transaction allow its commit. It has no I/O."""

from __future__ import annotations

import contextlib
import enum
from collections.abc import Iterator
from dataclasses import dataclass

# The most calls that may start after the function has returned. It ends a loop that the function has left behind.
_MAX_LATE_CALLS = 10_000


class _RunPhase(enum.Enum):
    RUNNING = enum.auto()
    # The function has returned. Reads still work, so that the code after them can show whether it writes.
    RETURNED = enum.auto()
    ENDED = enum.auto()


class _CallKind(enum.Enum):
    READ = enum.auto()
    # It writes only if its draft is changed.
    EDIT = enum.auto()
    WRITE = enum.auto()


@dataclass(eq=False)
class _TransactionCall:
    kind: _CallKind
    method: str
    key: object

    def __str__(self) -> str:
        return f"tx.{self.method}({self.key!r})"


class _LateChange(Exception):
    """A write would have an effect, but the function has already returned."""


class _CallLog:
    """The commit has the change as it was when the function returned. A write that it lacks fails the run."""

    def __init__(self) -> None:
        self.phase = _RunPhase.RUNNING
        self.running: list[_TransactionCall] = []
        self.finished = 0
        # The errors of edits and writes.
        self.errors: list[BaseException] = []
        # A write that came late, but has no effect. The code after it may still make one that has.
        self.harmless_write: _TransactionCall | None = None
        self._late_starts = 0
        self._late: _TransactionCall | None = None

    def check_not_ended(self) -> None:
        if self.phase is _RunPhase.ENDED:
            raise RuntimeError("the transaction has ended; use it only until its function returns")

    @contextlib.contextmanager
    def recording(self, call: _TransactionCall) -> Iterator[None]:
        """A call that is cancelled counts for nothing, because the program has withdrawn it."""
        self.check_not_ended()
        self._late_starts += self.phase is _RunPhase.RETURNED
        if self._late_starts > _MAX_LATE_CALLS:
            self._note_if_late(call)
            raise RuntimeError(f"the transaction's function has returned, and {_MAX_LATE_CALLS} calls have followed")
        self.running.append(call)
        try:
            yield
        except _LateChange:
            self._note_if_late(call)
            raise _unfinished_error(str(call)) from None
        except Exception as error:
            if call.kind is not _CallKind.READ:
                self.errors.append(error)
            self._note_if_late(call)
            raise
        finally:
            self.running.remove(call)
            self.finished += 1
        if self.is_late(call):
            self.harmless_write = call

    def check_complete(self, unsettled: list[_TransactionCall]) -> None:
        """Raises RuntimeError if the change may lack a write."""
        unfinished = [call for call in self.running + unsettled if call.kind is not _CallKind.READ]
        if call := self._late or next(iter(unfinished), None):
            raise _unfinished_error(str(call))

    def is_late(self, call: _TransactionCall) -> bool:
        return call.kind is _CallKind.WRITE and self.phase is _RunPhase.RETURNED

    def _note_if_late(self, call: _TransactionCall) -> None:
        if self.is_late(call):
            self._late = self._late or call


def _unfinished_error(subject: str) -> RuntimeError:
    return RuntimeError(
        f"the transaction's function returned before {subject} had finished, so nothing was committed; wait for each "
        "task or thread that uses the transaction, and with AsyncHub await each call")
