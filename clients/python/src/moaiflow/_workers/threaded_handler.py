"""Runs a plain function for the async worker without blocking the event loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import queue
import threading
from collections.abc import Callable
from typing import Any

# A result and an error. A future cannot hold every exception itself, for example not StopIteration.
_Outcome = tuple[Any, BaseException | None]

# Seconds between checks whether the threads have started all calls.
_BATCH_INTERVAL = 0.001


class _ThreadedHandler:
    """Calls a function in reused threads. If the function returns an awaitable, the event loop awaits it.

    Unlike `asyncio.to_thread`, it has a thread for each concurrent call, and a stuck call lets the program exit.
    """

    def __init__(self, function: Callable[[Any], Any]) -> None:
        self._function = function
        self._loop = asyncio.get_running_loop()
        # None tells a thread to exit.
        self._calls: queue.SimpleQueue[tuple[Callable[[], Any], asyncio.Future[_Outcome]] | None] = queue.SimpleQueue()
        self._outcomes: queue.SimpleQueue[tuple[asyncio.Future[_Outcome], _Outcome]] = queue.SimpleQueue()
        self._is_delivery_scheduled = False
        self._threads = 0
        self._busy = 0
        self._is_closed = False

    async def __call__(self, argument: Any) -> Any:
        result, error = await self._in_thread(argument)
        if error is not None:
            raise error
        return await result if inspect.isawaitable(result) else result

    def close(self) -> None:
        self._is_closed = True
        for _ in range(self._threads):
            self._calls.put(None)

    async def _in_thread(self, argument: Any) -> _Outcome:
        if self._busy == self._threads:
            threading.Thread(target=self._serve, name=f"moaiflow-handler-{self._threads}", daemon=True).start()
            self._threads += 1
        self._busy += 1
        future: asyncio.Future[_Outcome] = self._loop.create_future()
        self._calls.put((functools.partial(contextvars.copy_context().run, self._function, argument), future))
        try:
            return await asyncio.shield(future)
        except asyncio.CancelledError:
            # A thread cannot be cancelled, so the worker must count the call until it ends.
            while not (future.done() or self._is_closed):
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.shield(future)
            if future.done() and inspect.iscoroutine(unstarted := future.result()[0]):
                unstarted.close()
            raise

    def _serve(self) -> None:
        while item := self._calls.get():
            call, future = item
            try:
                self._outcomes.put((future, (call(), None)))
            except BaseException as error:  # noqa: BLE001, because the caller raises it
                self._outcomes.put((future, (None, error)))
            if not self._is_delivery_scheduled:
                self._is_delivery_scheduled = True
                with contextlib.suppress(RuntimeError):  # The loop is closed.
                    self._loop.call_soon_threadsafe(self._deliver)

    def _deliver(self) -> None:
        if not (self._calls.empty() or self._is_closed):
            # Short calls that were claimed together then end together, which keeps the worker's requests batched.
            self._loop.call_later(_BATCH_INTERVAL, self._deliver)
            return
        self._is_delivery_scheduled = False
        while not self._outcomes.empty():
            future, outcome = self._outcomes.get()
            self._busy -= 1
            future.set_result(outcome)
