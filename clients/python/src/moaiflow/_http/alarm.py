"""A timer for an event loop that is cheap to set and clear."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable


class _Alarm:
    """Calls a function at a time, unless it is cleared or set again before then.

    Nearly every timeout is cleared. So the loop's timer keeps running, and moves to a later time only when it fires.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callback: Callable[[], None] | None = None
        self._due_at = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0

    def set(self, due_at: float, callback: Callable[[], None]) -> None:
        self._due_at, self._callback = due_at, callback
        if self._timer is None or due_at < self._timer_at:
            self._start_timer()

    def clear(self) -> None:
        self._callback = None

    def close(self) -> None:
        """Also removes the timer from the loop."""
        self.clear()
        self._stop_timer()

    def _start_timer(self) -> None:
        self._stop_timer()
        self._timer_at = self._due_at
        # The timer outlives its caller, and must not keep the caller's context variables alive.
        self._timer = self._loop.call_at(self._due_at, self._fire, context=contextvars.Context())

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _fire(self) -> None:
        self._timer = None
        if (callback := self._callback) is None:
            return
        if self._due_at > self._timer_at:
            self._start_timer()
        else:
            self.clear()
            callback()
