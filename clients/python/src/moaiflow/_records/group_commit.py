"""Lets concurrent changes of one scope share a commit (decision 0043).

The first caller leads a group: it waits for the scope's previous group, and then commits the changes of all callers
that have joined. No caller returns before its change is stored. Groups only save requests. Their order does not matter
for correctness, because every commit is conditional.
"""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto

from moaiflow import HubError, Unreachable

from .._core.errors import _is_transient
from . import steps as _steps
from .record_changes import Transaction
from .records import Scope
from .steps import Event, Steps

Change = Callable[[Transaction], Steps[None]]

# A change writes up to four records, and a request can have 1,000 writes.
_MAX_CHANGES = 100
# The longest wait for the previous group. A higher value makes larger groups on a slow connection. A lower value lets
# changes pass a large upload sooner.
_MAX_QUEUE_SECONDS = 0.25
# A thread waits for an expected change as long as the last commit took, within these bounds. Both times grow when many
# threads compete for the interpreter. Higher bounds save more requests, but delay a commit that no change joins.
_MIN_LINGER_SECONDS = 0.001
_MAX_LINGER_SECONDS = 0.02


class _State(Enum):
    OPEN = auto()
    COMMITTING = auto()
    COMMITTED = auto()
    # The commit may or may not have been applied. Each caller repeats its own change.
    DISSOLVED = auto()


@dataclass
class _Group:
    # The lock of the process, which guards `changes` and `state`.
    lock: threading.Lock
    # Set when no further change is expected.
    complete: Event
    ended: Event
    changes: dict[str, Change] = field(default_factory=dict)
    state: _State = _State.OPEN
    # An error that holds for every change of the group.
    error: Exception | None = None

    def accepts(self, name: str) -> bool:
        return self.state is _State.OPEN and name not in self.changes and len(self.changes) < _MAX_CHANGES


class GroupCommitter:
    """Threads, event loops and forked processes can share it."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._linger_seconds = _MIN_LINGER_SECONDS
        # The newest unfinished group, by process, event loop and scope.
        self._groups: dict[tuple[int, object, str], _Group] = {}
        self._locks: dict[int, threading.Lock] = {}

    def update(self, scope: Scope, name: str, change: Change, *, expects_more: bool) -> Steps[None]:
        """Like a cached `Scope.update`. `change` must be safe to repeat after it was committed.

        The changes of a group see only each other's `deferred` documents. Give the same `name` to changes that can
        write the same record, which keeps them in separate groups. With `expects_more`, the commit waits briefly for
        another change.
        """
        process = os.getpid()
        key = process, _steps.running_loop(), scope.head_key
        lock = self._locks.get(process) or self._locks.setdefault(process, threading.Lock())
        event = yield from _steps.event_type()
        group = own = None
        try:
            with lock:
                group = newest = self._groups.get(key)
                if group is None or not group.accepts(name):
                    group = own = _Group(lock, complete=event(), ended=event())
                group.changes[name] = change
                self._groups[key] = group
            if not expects_more:
                group.complete.set()
            if group is own:
                yield from self._lead(scope, group, previous=newest)
            else:
                yield from _steps.wait(group.ended)
        finally:
            # This also runs if the caller is cancelled.
            with lock:
                if group:
                    group.changes.pop(name, None)
                if own:
                    if own.state is not _State.COMMITTED:
                        own.state = _State.DISSOLVED
                    if self._groups.get(key) is own:
                        del self._groups[key]
                    own.ended.set()
        if group.error:
            raise group.error
        if group.state is _State.DISSOLVED:
            yield from scope.update(change, cached=True)

    def _lead(self, scope: Scope, group: _Group, previous: _Group | None) -> Steps[None]:
        if previous:
            yield from _steps.wait(previous.ended, _MAX_QUEUE_SECONDS)
        yield from _steps.linger(group.complete, self._linger_seconds)
        with group.lock:
            group.state = _State.COMMITTING
            changes = list(group.changes.values())
        is_alone = previous is None or previous.state is _State.COMMITTED
        start = self._clock()
        try:
            yield from scope.update(lambda transaction: transaction.collect(changes), cached=True, alone=is_alone)
        except Exception as error:  # noqa: BLE001, because repeating each change alone shows whose error it is
            if len(changes) == 1 or (isinstance(error, (HubError, Unreachable)) and _is_transient(error)):
                group.error = error
        else:
            group.state = _State.COMMITTED
            self._linger_seconds = min(max(self._clock() - start, _MIN_LINGER_SECONDS), _MAX_LINGER_SECONDS)
