# Generated from _async/copy_callbacks.py by Tools/generate-python. Do not edit.
"""Calls the callbacks of a client's copies, away from the loops that those callbacks may wait for."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .._copies.collection_changes import _RowQueue
from .._copies.copy_changes import _ChangeQueue
from .._copies.copy_status import _StatusQueue
from .._copies.live_view import _AnyView
from .._core.errors import WaitEnded, _log
from .concurrency import _Inbox, _Runtime

_ReaderQueue = _ChangeQueue | _RowQueue | _StatusQueue


@dataclass(eq=False)
class _Subscription:
    copy: _AnyView
    callback: Callable[[Any], object]
    queue: _ReaderQueue


class _Dispatcher:
    """Runs one callback at a time. Its thread or task starts with the first change, and ends with the last copy."""

    def __init__(self, runtime: _Runtime, lock: threading.RLock) -> None:
        self._runtime = runtime
        self._lock = lock
        self._loop = runtime.current_loop()
        self._inbox = _Inbox()
        self._subscriptions: set[_Subscription] = set()
        # The subscriptions that have changes, in the order of their turns.
        self._turns: dict[_Subscription, None] = {}
        self._is_running = False
        self._is_idle = False

    def subscribe(
        self, copy: _AnyView, queue: _ReaderQueue, callback: Callable[[Any], object]
    ) -> Callable[[], None]:
        subscription = _Subscription(copy, callback, queue)

        def watch() -> None:
            if (subscription not in self._turns or not self._is_running) and queue:
                self._turns[subscription] = None
                self._wake()
            if copy.has_ended:
                self._subscriptions.discard(subscription)
                self._wake()

        def unsubscribe() -> None:
            with self._lock:
                if not isinstance(queue, _StatusQueue):
                    copy.queues.discard(queue)
                copy.watchers.discard(watch)
                self._subscriptions.discard(subscription)
                self._turns.pop(subscription, None)
                self._wake()

        with self._lock:
            if not copy.has_ended:
                if not isinstance(queue, _StatusQueue):
                    copy.queues.add(queue)
                copy.watchers.add(watch)
                self._subscriptions.add(subscription)
        return unsubscribe

    def _wake(self) -> None:
        if self._turns and not self._is_running:
            self._is_running = True
            self._runtime.call_in(self._loop, lambda: self._runtime.background("moaiflow-copy-callbacks", self._run))
        elif self._is_idle:
            self._is_idle = False
            self._inbox.wake()

    def _run(self) -> None:
        while True:
            with self._lock:
                turn = self._take_turn()
                self._is_idle = turn is None
                if turn is None and not self._subscriptions:
                    self._is_running = False
                    return
            if turn is None:
                self._inbox.wait(60.0)
                continue
            subscription, change = turn
            try:
                subscription.callback(change)
            except (Exception, WaitEnded, SystemExit):  # noqa: BLE001, because the other callbacks must still run
                kind = "status" if isinstance(subscription.queue, _StatusQueue) else "change"
                _log.exception("a %s callback of %s has failed", kind, subscription.copy.name)
            except BaseException:
                # The task was cancelled, or the callback awaited a cancelled one. The next change starts another.
                self._is_running = False
                raise

    def _take_turn(self) -> tuple[_Subscription, object] | None:
        while self._turns:
            subscription = next(iter(self._turns))
            del self._turns[subscription]
            change = subscription.queue.take()
            if subscription.queue:
                self._turns[subscription] = None
            if change is not None:
                return subscription, change
        return None
