"""The asyncio versions of the primitives in which the clients differ. `_sync/concurrency.py` has the same interface."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import functools
import inspect
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any, NoReturn, TypeVar

from .._core.errors import WaitEnded, _log
from .._core.fences import _NO_FENCE
from .._http.alarm import _Alarm
from .._http.undelivered import _Undelivered
from .._http.waits import _EXIT_TIMEOUT, _Waits
from .._workers.lease_keeper import _LeaseKeeper
from .._workers.threaded_handler import _ThreadedHandler
from .._workers.threaded_steps import _CallingThread
from .._workers.watchdog import _Watchdog
from .transport import _AsyncTransport

_T = TypeVar("_T")
_AsyncTokenFunction = Callable[[], str | Awaitable[str]]

# Seconds that `close` waits for cancelled calls to return what they acquired.
_CLOSE_TIMEOUT = 5.0
# Seconds for which the cancellation of a handler may be on its way to a branch, for example through a `TaskGroup`.
_CANCELLATION_DELAY = 0.01


class _AsyncRuntime:
    """A client's state that belongs to one process: its connections, waits and background tasks."""

    def __init__(self, *, can_fail_over: bool) -> None:
        self.transport: _AsyncTransport = _AsyncTransport(can_fail_over=can_fail_over)
        self.waits = _Waits()
        self.undelivered = _Undelivered()
        self._attachments: dict[tuple[int, object], Any] = {}
        self._tasks: set[asyncio.Task[Any]] = set()

    def attachment(self, key: object, make: Callable[[], _T]) -> _T:
        """Returns an object that a higher layer keeps for this client. A forked process gets its own."""
        slot = os.getpid(), key
        found: _T = self._attachments.get(slot) or self._attachments.setdefault(slot, make())
        return found

    @staticmethod
    def current_loop() -> object:
        """Identifies the event loop in which `background` would start a task."""
        return asyncio.get_running_loop()

    @staticmethod
    def call_in(loop: Any, function: Callable[[], object]) -> None:
        """Calls `function` in a result of `current_loop`. Any thread may call this."""
        if asyncio._get_running_loop() is loop:
            function()
        else:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(function)

    @staticmethod
    def for_thread(function: Callable[[], object], timeout: float) -> Callable[[], object]:
        """Prepares a user's function for another thread. If its result is awaitable, this loop awaits it."""
        loop = asyncio.get_running_loop()

        def call() -> object:
            result = function()
            if not inspect.isawaitable(result):
                return result
            return asyncio.run_coroutine_threadsafe(asyncio.wait_for(result, timeout), loop).result(2 * timeout)

        return call

    async def close(self) -> None:
        self.waits.end()
        loop = asyncio.get_running_loop()
        tasks = [task for task in list(self._tasks) if task.get_loop() is loop]
        try:
            if tasks:
                await asyncio.wait(tasks, timeout=_CLOSE_TIMEOUT)
        finally:
            for task in tasks:
                task.cancel()
            await self.transport.close()

    async def sleep(self, seconds: float, waits: _Waits | None = None) -> bool:
        """Sleeps between attempts, and returns whether to continue. Raises WaitEnded as soon as `waits` ends."""
        if waits is None:
            await asyncio.sleep(seconds)
            return True
        inbox = _AsyncInbox()
        with waits.on_end(inbox.wake):
            await inbox.wait(seconds)
        waits.check()
        return True

    @staticmethod
    async def run_blocking(function: Callable[[], _T]) -> _T:
        return await asyncio.to_thread(function)

    @staticmethod
    def call_if_sync(function: Callable[[], object]) -> None:
        """Does nothing, because a property or an exit handler cannot await a request."""

    async def acquire(
        self, attempt: Callable[[_Waits], Coroutine[Any, Any, _T]], undo: Callable[[_T], Awaitable[object]]
    ) -> _T:
        """Runs a call that takes something from the hub. If the caller is cancelled, passes the result to `undo`.

        Dropping the request would not be enough, because the hub may have granted it already. So the call runs in its
        own task, and cancellation only ends its wait. The caller waits briefly for the cleanup, which then continues
        in the background.
        """
        waits = _Waits(self.waits)
        call = self._spawn(attempt(waits))
        try:
            return await asyncio.shield(call)
        except asyncio.CancelledError:
            waits.end()
            await asyncio.wait([self._spawn(_undo_when_done(call, undo))], timeout=_EXIT_TIMEOUT)
            raise

    @staticmethod
    async def call_step(function: Callable[[], Any]) -> Any:
        """Calls a step's function. A step of a thread returns an awaitable, and so can its function."""
        result = function()
        while inspect.isawaitable(result):
            result = await result
        return result

    @staticmethod
    async def cancel_caller() -> NoReturn:
        """Ends the calling branch of a handler whose run is over. A second cancellation would interrupt its cleanup."""
        await asyncio.sleep(_CANCELLATION_DELAY)
        raise asyncio.CancelledError

    async def finish(self, cleanup: Callable[[], Coroutine[Any, Any, _T]]) -> _T:
        """Runs a cleanup call, which continues in the background if the caller is cancelled."""
        return await asyncio.shield(self._spawn(cleanup()))

    @contextlib.asynccontextmanager
    async def repeating(
        self, name: str, delay: float, step: Callable[[], Awaitable[float | None]]
    ) -> AsyncIterator[None]:
        """Calls `step` in the background during the block. It returns the seconds until its next call, or None."""
        async def run() -> None:
            next_delay: float | None = delay
            while next_delay is not None:
                await asyncio.sleep(next_delay)
                try:
                    next_delay = await step()
                except Exception as error:  # noqa: BLE001, because a lease or an agent depends on this loop
                    _log.warning("%s continues after %r", name, error)
                    next_delay = 1.0

        with _NO_FENCE.entered():
            task = asyncio.create_task(run(), name=name)
        try:
            yield
        finally:
            task.cancel()

    def background(
        self, name: str, function: Callable[[], Coroutine[Any, Any, None]],
        at_shutdown: Callable[[], Awaitable[None]] | None = None,
    ) -> Callable[[], object]:
        """Starts `function`, and returns a function that stops it.

        `asyncio.run` cancels the remaining tasks at its end, and waits for them. `function` is then started again for
        the duration of `at_shutdown`.
        """
        is_stopped = False

        async def run() -> None:
            try:
                await function()
            except asyncio.CancelledError:
                if at_shutdown is not None and not is_stopped:
                    await asyncio.gather(function(), at_shutdown(), return_exceptions=True)
                raise

        def stop() -> None:
            nonlocal is_stopped
            is_stopped = True
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                task.cancel()

        # The caller may be in the middle of a change, so this bypasses the task factory, which could be eager.
        with _NO_FENCE.entered():
            task = self._track(asyncio.Task(run()))
        task.set_name(name)
        return stop

    @staticmethod
    def watchdog(keeper: _LeaseKeeper) -> contextlib.AbstractContextManager[None]:
        """Renews a worker's leases whenever the event loop is blocked."""
        return _Watchdog(keeper).running()

    def _spawn(self, coroutine: Coroutine[Any, Any, _T]) -> asyncio.Task[_T]:
        return self._track(asyncio.create_task(coroutine))

    def _track(self, task: asyncio.Task[_T]) -> asyncio.Task[_T]:
        self._tasks.add(task)
        task.add_done_callback(self._forget)
        return task

    def _forget(self, task: asyncio.Task[Any]) -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            task.exception()  # Keeps asyncio from logging an error whose caller was cancelled.


async def _undo_when_done(call: asyncio.Task[_T], undo: Callable[[_T], Awaitable[object]]) -> None:
    try:
        result = await call
    except (Exception, WaitEnded) as error:  # noqa: BLE001, because the caller has left
        _log.debug("a cancelled call ended with %r", error)
        return
    try:
        await undo(result)
    except Exception as error:  # noqa: BLE001, because the caller has left
        _log.warning("could not release what a cancelled call acquired (%s); it is held until it expires", error)


class _AsyncInbox:
    """Passes callbacks to the one coroutine that owns some state, so that it runs them in order."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._callbacks: list[Callable[[], None]] = []
        self._waiter: asyncio.Future[None] | None = None

    def put(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)
        self._end_wait()

    def wake(self) -> None:
        """Ends the current or next wait. Other threads and signal handlers may call this."""
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self.put, lambda: None)

    async def wait(self, timeout: float) -> None:
        """Waits for at least one callback or the timeout, then runs all callbacks that have arrived."""
        if not self._callbacks:
            self._waiter = self._loop.create_future()
            timer = self._loop.call_later(timeout, self._end_wait)
            try:
                await self._waiter
            finally:
                timer.cancel()
        callbacks, self._callbacks = self._callbacks, []
        for callback in callbacks:
            callback()

    def _end_wait(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)


class _AsyncWorkLoop:
    """Runs callbacks in order, and calls `advance` after each group of them. Such a turn happens only during `run`.

    `advance` returns the most seconds until its next call, or None to end the loop.

    While `may_borrow_thread` returns True, the task that brings a callback takes the turn itself. That saves an
    iteration of the event loop, but fewer callbacks share a turn.
    """

    def __init__(self, advance: Callable[[], float | None], may_borrow_thread: Callable[[], bool]) -> None:
        self._advance = advance
        self._may_borrow_thread = may_borrow_thread
        self._event_loop = asyncio.get_running_loop()
        self._alarm = _Alarm(self._event_loop)
        self._callbacks: collections.deque[Callable[[], None]] = collections.deque()
        # The context of `run`. A task must not pass its own variables on to the tasks that its turn starts.
        self._context = contextvars.Context()
        self._is_in_turn = self._is_scheduled = False
        # Pending while `run` waits. Its result is the error of the last turn.
        self._end: asyncio.Future[BaseException | None] | None = None

    def put(self, callback: Callable[[], None]) -> None:
        self._callbacks.append(callback)
        if self._may_borrow_thread() and not self._is_in_turn:
            self._take_turn()
        elif not self._is_scheduled:
            self._is_scheduled = True
            self._event_loop.call_soon(self._take_scheduled_turn)

    def wake(self) -> None:
        """Causes a call of `advance`. Other threads and signal handlers may call this."""
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._event_loop.call_soon_threadsafe(self._take_turn)

    async def run(self) -> None:
        """Returns when the loop has ended. After an interrupt, call it again to continue."""
        self._context = contextvars.copy_context()
        self._end = self._event_loop.create_future()
        self._take_turn()
        if (error := await self._end) is not None:
            raise error

    def close(self) -> None:
        self._end = None
        self._alarm.close()

    def _take_scheduled_turn(self) -> None:
        self._is_scheduled = False
        self._take_turn()

    def _take_turn(self) -> None:
        if (end := self._end) is None or end.done():
            return
        self._is_in_turn = True
        error = None
        try:
            if (timeout := self._context.run(self._run_callbacks)) is not None:
                self._alarm.set(self._event_loop.time() + timeout, self._take_turn)
                return
        except BaseException as failure:  # noqa: BLE001, because `run` raises it
            error = failure
        finally:
            self._is_in_turn = False
        # A handler that started eagerly can have cancelled `run`.
        if not end.done():
            end.set_result(error)

    def _run_callbacks(self) -> float | None:
        while self._callbacks:
            self._callbacks.popleft()()
        return self._advance()


class _AsyncExecutor:
    """Runs functions concurrently as tasks, and reports their outcomes to a work loop."""

    def __init__(self, runtime: _AsyncRuntime, loop: _AsyncWorkLoop) -> None:
        self._loop = loop
        self._event_loop = asyncio.get_running_loop()
        self._tasks: dict[asyncio.Task[Any], Callable[[Any, BaseException | None], None]] = {}
        self._resources = contextlib.ExitStack()

    @staticmethod
    def adapt(handler: Callable[[_T], Any]) -> Callable[[_T], Awaitable[Any]]:
        """Prepares a user's handler for this client. A plain function runs on the event loop."""
        if inspect.iscoroutinefunction(handler):
            return handler

        async def call(argument: _T) -> Any:
            result = handler(argument)
            return await result if inspect.isawaitable(result) else result

        return call

    def adapt_blocking(self, handler: Callable[[_T], Any]) -> Callable[[_T], Awaitable[Any]]:
        """Prepares a user's handler that may block. A plain function runs in a thread."""
        if inspect.iscoroutinefunction(handler) or inspect.iscoroutinefunction(type(handler).__call__):
            return handler
        return self._resources.enter_context(contextlib.closing(_ThreadedHandler(handler)))

    def call_steps(self, steps: Any, method: str, arguments: tuple[Any, ...]) -> Any:
        """Makes a handler's call of a method of `_AsyncSteps`. It blocks in a thread, and else returns a coroutine."""
        if asyncio._get_running_loop() is self._event_loop:
            return getattr(steps, method)(*arguments)
        steps.has_branches = True
        thread = _CallingThread(self._event_loop)
        if method == "step" and callable(arguments[1]):
            arguments = (arguments[0], functools.partial(thread.call, arguments[1]), *arguments[2:])
        return thread.run(functools.partial(getattr(steps, method), *arguments))

    def start(
        self, function: Callable[[], Coroutine[Any, Any, Any]], done: Callable[[Any, BaseException | None], None]
    ) -> Callable[[], bool]:
        """Starts `function`. The loop later calls `done` with its result and its error.

        Returns a function that tries to cancel it, and returns whether that is possible.
        """
        task = self._event_loop.create_task(self._run(function))
        self._tasks[task] = done
        task.add_done_callback(self._report)
        return task.cancel

    def close(self) -> None:
        self._resources.close()
        for task in self._tasks:
            task.cancel()

    async def _run(self, function: Callable[[], Coroutine[Any, Any, Any]]) -> Any:
        """Reports a result at once, because `_report` would run only in the event loop's next iteration."""
        result = await function()
        task = asyncio.current_task(self._event_loop)
        # A task that has started eagerly is not known yet.
        if task in self._tasks:
            task.remove_done_callback(self._report)
            self._loop.put(functools.partial(self._tasks.pop(task), result, None))
        return result

    def _report(self, task: asyncio.Task[Any]) -> None:
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        self._loop.put(functools.partial(self._tasks.pop(task), task.result() if error is None else None, error))
