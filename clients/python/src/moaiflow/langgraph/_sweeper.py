"""Runs a store's TTL sweep periodically in a background thread."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future

from .._core.errors import _log


class Sweeper:
    def __init__(self, sweep: Callable[[], int], minutes: float) -> None:
        if not minutes > 0:
            raise ValueError(f"sweep_interval_minutes must be positive, not {minutes}")
        # It completes when the thread ends. Cancelling it stops the thread.
        self.future: Future[None] = Future()
        self._stopping = threading.Event()
        self.future.add_done_callback(lambda _: self._stopping.set())
        self._thread = threading.Thread(target=self._run, args=(sweep, 60 * minutes), name="moaiflow-ttl", daemon=True)
        self._thread.start()

    @property
    def is_stopping(self) -> bool:
        return self._stopping.is_set()

    def stop(self, timeout: float) -> bool:
        self._stopping.set()
        self._thread.join(timeout)
        return not self._thread.is_alive()

    def _run(self, sweep: Callable[[], int], seconds: float) -> None:
        while not self._stopping.wait(seconds):
            try:
                sweep()
            except Exception:  # noqa: BLE001, the next sweep may succeed
                _log.exception("could not delete expired store items; the next sweep is in %g s", seconds)
        if self.future.set_running_or_notify_cancel():
            self.future.set_result(None)
