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


class _CallLog:
    """The commit has the change as it was when the function returned. A write that is not part of it fails the run."""

    def __init__(self) -> None:
        self.phase = _RunPhase.RUNNING
        self.running: list[_TransactionCall] = []
        self.finished = 0
        # The errors of edits and writes.
        self.errors: list[BaseException] = []
        self._late_starts = 0
        self._late: _TransactionCall | None = None

    def check_not_ended(self) -> None:
        if self.phase is _RunPhase.ENDED:
            raise RuntimeError("the transaction has ended; use it only until its function returns")

    @contextlib.contextmanager
    def recording(self, call: _TransactionCall) -> Iterator[None]:
        """A call that is cancelled counts for nothing, because the program has withdrawn it."""
        self.check_not_ended()
        self._check_in_time(call)
        self._late_starts += self.phase is _RunPhase.RETURNED
        if self._late_starts > _MAX_LATE_CALLS:
            raise RuntimeError(f"the transaction's function has returned, and {_MAX_LATE_CALLS} calls have followed")
        self.running.append(call)
        try:
            yield
        except Exception as error:
            if call.kind is not _CallKind.READ:
                self.errors.append(error)
            self._note_if_late(call)
            raise
        finally:
            self.running.remove(call)
            self.finished += 1
        self._check_in_time(call)

    def check_complete(self, unstarted: list[_TransactionCall]) -> None:
        """Raises RuntimeError if the change may lack a write."""
        unfinished = [call for call in self.running + unstarted if call.kind is not _CallKind.READ]
        if call := self._late or next(iter(unfinished), None):
            raise _unfinished_error(str(call))

    def _check_in_time(self, call: _TransactionCall) -> None:
        self._note_if_late(call)
        if self._is_late(call):
            raise _unfinished_error(str(call))

    def _note_if_late(self, call: _TransactionCall) -> None:
        if self._is_late(call):
            self._late = self._late or call

    def _is_late(self, call: _TransactionCall) -> bool:
        return call.kind is _CallKind.WRITE and self.phase is _RunPhase.RETURNED


def _unfinished_error(subject: str) -> RuntimeError:
    return RuntimeError(
        f"the transaction's function returned before {subject} had finished, so nothing was committed; wait for each "
        "task or thread that uses the transaction, and with AsyncHub await each call")
