"""Tracks the calls that wait for an event at the hub, so that they can be interrupted."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator

from .._core.errors import WaitEnded

# Milliseconds that one request waits at the hub, which allows up to 60,000. A higher value saves requests. A lower
# value gives fewer tasks to claims whose client has died.
_MAX_WAIT_MS = 20_000
# Seconds that an interrupted call or an exiting program waits for an unresponsive hub.
_EXIT_TIMEOUT = 1.0


class _Waits:
    """A group of waiting calls that end together. Ending a group also ends the groups that have it as their parent.

    It uses no lock, because a signal handler can call `end` at any point, and a process can fork at any point.
    """

    def __init__(self, parent: _Waits | None = None) -> None:
        # In the group of one call: the idempotency key of its latest request, and whether the call repeats only that
        # request, without waiting.
        self.latest_key: str | None = None
        self.is_repetition = False
        self._groups: list[_Waits] = [] if parent is None else [parent, *parent._groups]
        self._is_ended = False
        # The callback that interrupts each wait, with the id of the process that waits.
        self._interrupts: dict[object, tuple[int, Callable[[], object]]] = {}

    @property
    def is_ended(self) -> bool:
        return self._is_ended or (bool(self._groups) and any(group._is_ended for group in self._groups))

    def repetition(self) -> _Waits:
        waits = _Waits()
        waits.latest_key, waits.is_repetition = self.latest_key, True
        return waits

    def end(self) -> None:
        self._is_ended = True
        for process, interrupt in list(self._interrupts.values()):
            if process == os.getpid():
                interrupt()

    def check(self) -> None:
        if self.is_ended:
            raise WaitEnded("the client was closed, or end_waits was called") from None

    @contextlib.contextmanager
    def on_end(self, interrupt: Callable[[], object]) -> Iterator[None]:
        """Calls `interrupt` if the group ends before or during the block, from any thread and possibly repeatedly."""
        key = object()
        for group in (self, *self._groups):
            group._interrupts[key] = os.getpid(), interrupt
        try:
            if self.is_ended:
                interrupt()
            yield
        finally:
            for group in (self, *self._groups):
                del group._interrupts[key]


class _LongPoll:
    """Splits a wait of any length into requests that the hub accepts."""

    def __init__(self, wait_ms: float, waits: _Waits) -> None:
        self._deadline = time.monotonic() + (0 if waits.is_repetition else wait_ms / 1000)
        self._waits = waits

    @property
    def is_over(self) -> bool:
        return time.monotonic() >= self._deadline

    def next_wait_ms(self) -> int:
        """The wait of the next request. Raises WaitEnded if there is time left but the group has ended."""
        remaining = (self._deadline - time.monotonic()) * 1000
        if remaining > 0:
            self._waits.check()
        return round(max(0, min(remaining, _MAX_WAIT_MS)))
