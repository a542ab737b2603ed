"""Follows a transaction's calls through asyncio tasks. `_sync/transaction_calls.py` has the same interface."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import sys
from collections.abc import Callable, Coroutine
from types import FrameType
from typing import Any, TypeVar, cast

from .._call_log import _CallKind, _CallLog, _TransactionCall

_Method = TypeVar("_Method", bound=Callable[..., Any])


class _AsyncCalls:
    """The calls of one run. Create it in the task that runs the function."""

    # Tasks take turns only at an `await`, so there is nothing to lock.
    lock = contextlib.nullcontext()
    unlocked = contextlib.nullcontext

    def __init__(self) -> None:
        self.log = _CallLog()
        self._owner = _current_task()
        self._unstarted: dict[_TransactionCall, Coroutine[Any, Any, Any]] = {}
        # The other tasks that have made or run an edit or a write, each with its outermost frame.
        self._tasks: dict[asyncio.Task[Any], FrameType | None] = {}
        self._gathered: set[asyncio.Task[Any]] = set()

    @staticmethod
    def tracked(kind: _CallKind) -> Callable[[_Method], _Method]:
        """Decorates a transaction's method, so that a call is known even if its coroutine never starts."""
        def decorate(method: _Method) -> _Method:
            @functools.wraps(method)
            def make(tx: Any, /, *arguments: Any, **options: Any) -> Any:
                call = _TransactionCall(kind, method.__name__, arguments[0] if arguments else options.get("key"))
                calls: _AsyncCalls = tx._calls
                coroutine: Any = calls._run(call, functools.partial(method, tx, *arguments, **options))
                coroutine.__qualname__ = method.__qualname__
                if kind is _CallKind.WRITE:
                    calls._unstarted[call] = coroutine
                calls._note_task(call)
                return coroutine

            return cast(_Method, _marked_as_async(make))

        return decorate

    @staticmethod
    def quiet_pauses(*, is_shared: bool, has_drafts: bool) -> int:
        """How many pauses without a call show that no late write is about to arrive.

        A task can be several turns of the event loop away from its next call, if it waits for nested tasks.
        """
        return 20 if is_shared else 2 if has_drafts else 0

    @staticmethod
    async def pause() -> None:
        await asyncio.sleep(0)

    def unstarted_writes(self) -> list[_TransactionCall]:
        """Leaves out the writes that the program has closed or cancelled."""
        return [
            call for call, coroutine in self._unstarted.items()
            if inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED]

    def unseen_error(self) -> BaseException | None:
        """Returns the error of an edit or a write, if it has ended a task and no other task has received it."""
        for task, frame in self._tasks.items() if self.log.errors else ():
            if task.done() and not task.cancelled() and task not in self._gathered:
                error = task.exception()
                # Each frame that an error reaches becomes the head of its traceback.
                if error in self.log.errors and error and error.__traceback__ and error.__traceback__.tb_frame is frame:
                    return error
        return None

    async def _run(self, call: _TransactionCall, method: Callable[[], Coroutine[Any, Any, Any]]) -> Any:
        self._unstarted.pop(call, None)
        self._note_task(call)
        with self.log.recording(call):
            return await method()

    def _note_task(self, call: _TransactionCall) -> None:
        if call.kind is _CallKind.READ or (task := _current_task()) is None or task is self._owner:
            return
        self._tasks[task] = getattr(task.get_coro(), "cr_frame", None)
        # An awaited `gather` can return an error instead of raising it. Only private attributes show such a wait.
        awaited = getattr(self._owner, "_fut_waiter", None)
        if task not in self._gathered:
            self._gathered.update(getattr(awaited, "_children", ()))


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # A thread can make a call for `run_coroutine_threadsafe`.
        return None


def _marked_as_async(function: Any) -> Any:
    """Makes `unittest.mock` treat a function that returns a coroutine like an `async def`."""
    if sys.version_info >= (3, 12):
        return inspect.markcoroutinefunction(function)
    function._is_coroutine = vars(asyncio.coroutines)["_is_coroutine"]
    return function
