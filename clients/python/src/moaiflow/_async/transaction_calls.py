"""Follows a transaction's calls through asyncio tasks. `_sync/transaction_calls.py` has the same interface."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import sys
from collections.abc import Callable, Coroutine
from types import FrameType, FunctionType, MethodType
from typing import Any, TypeVar, cast

from .._transactions.call_log import _CallKind, _CallLog, _RunPhase, _TransactionCall
from .._transactions.examined_futures import _module_of, _on_examination

_Method = TypeVar("_Method", bound=Callable[..., Any])
_BoundCall = Callable[[], Coroutine[Any, Any, Any]]


class _AsyncCalls:
    """The calls of one run. Create it in the task that runs the function."""

    # Tasks take turns only at an `await`, so there is nothing to lock.
    lock = contextlib.nullcontext()
    unlocked = contextlib.nullcontext

    def __init__(self) -> None:
        self.log = _CallLog()
        self._owner = _current_task()
        self._unstarted: dict[_TransactionCall, tuple[Coroutine[Any, Any, Any], _BoundCall]] = {}
        self._trial: asyncio.Task[None] | None = None
        # The other tasks that have made or run an edit or a write, each with its outermost frame.
        self._tasks: dict[asyncio.Task[Any], FrameType | None] = {}
        # The tasks whose outcome the program has got as a value.
        self._examined: set[asyncio.Task[Any]] = set()
        # For each ended task of a `TaskGroup`, the task in which the group raises its error.
        self._parents: dict[asyncio.Task[Any], asyncio.Task[Any]] = {}

    @staticmethod
    def tracked(kind: _CallKind) -> Callable[[_Method], _Method]:
        """Decorates a transaction's method, so that a call is known even if its coroutine never starts."""
        def decorate(method: _Method) -> _Method:
            @functools.wraps(method)
            def make(tx: Any, /, *arguments: Any, **options: Any) -> Any:
                call = _TransactionCall(kind, method.__name__, arguments[0] if arguments else options.get("key"))
                calls: _AsyncCalls = tx._calls
                bound = functools.partial(method, tx, *arguments, **options)
                coroutine: Any = calls._run(call, bound)
                coroutine.__qualname__ = method.__qualname__
                if kind is _CallKind.WRITE:
                    calls._unstarted[call] = coroutine, bound
                calls._note_task(call)
                return coroutine

            return cast(_Method, _marked_as_async(make, method))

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

    def try_unstarted_writes(self) -> bool:
        """Starts to find out whether the writes that were never awaited would have an effect. False if none exist."""
        async def run(calls: list[tuple[_TransactionCall, _BoundCall]]) -> None:
            with contextlib.suppress(Exception):  # The log has the failed call.
                for call, bound in calls:
                    await self._run(call, bound)

        if unstarted := self._unstarted_writes():
            self._trial = asyncio.create_task(run([(call, self._unstarted[call][1]) for call in unstarted]))
        return bool(unstarted)

    def is_late_writer_running(self) -> bool:
        """Whether a task may go on to another write, after a late one that had no effect."""
        return self.log.harmless_write is not None and not all(task.done() for task in self._tasks)

    def unsettled_writes(self) -> list[_TransactionCall]:
        harmless = self.log.harmless_write
        return self._unstarted_writes() + ([harmless] if harmless and self.is_late_writer_running() else [])

    def unseen_error(self) -> BaseException | None:
        """Returns the error of an edit or a write, if it has ended a task and no other task has received it."""
        for task in self._tasks if self.log.errors else ():
            if (error := _error_of(task)) in self.log.errors and self._keeps_error(task):
                return error
        return None

    def close(self) -> None:
        self.log.phase = _RunPhase.ENDED
        if self._trial is not None:
            self._trial.cancel()

    def _unstarted_writes(self) -> list[_TransactionCall]:
        """Leaves out the writes that the program has closed or cancelled."""
        return [
            call for call, (coroutine, _) in self._unstarted.items()
            if inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED]

    def _keeps_error(self, task: asyncio.Task[Any]) -> bool:
        if parent := self._parents.get(task):
            return parent is not self._owner and (not parent.done() or parent.cancelled() or self._keeps_error(parent))
        error = _error_of(task)
        # Each frame that an error reaches becomes the head of its traceback.
        is_kept = error and error.__traceback__ and error.__traceback__.tb_frame is self._tasks[task]
        return bool(is_kept) and task not in self._examined

    async def _run(self, call: _TransactionCall, method: _BoundCall) -> Any:
        self._unstarted.pop(call, None)
        self._note_task(call)
        with self.log.recording(call):
            return await method()

    def _note_task(self, call: _TransactionCall) -> None:
        if call.kind is _CallKind.READ or (task := _current_task()) is None or task is self._owner:
            return
        self._follow(task)
        # An awaited `gather` can return an error instead of raising it. Only private attributes show such a wait.
        awaited = getattr(self._owner, "_fut_waiter", None)
        if task not in self._examined:
            self._examined.update(getattr(awaited, "_children", ()))

    def _follow(self, task: asyncio.Task[Any]) -> None:
        if task not in self._tasks and task is not self._owner:
            self._tasks[task] = getattr(task.get_coro(), "cr_frame", None)
            _on_examination(task, functools.partial(self._note_examination, task))

    def _note_examination(self, task: asyncio.Task[Any], caller: FrameType) -> None:
        """A callback that only logs the error does not count, and neither does a helper of asyncio."""
        if _module_of(caller) == "asyncio.taskgroups":
            if parent := getattr(caller.f_locals.get("self"), "_parent_task", None):
                self._parents[task] = parent
                self._follow(parent)
        elif not _module_of(caller).startswith("asyncio.") and _current_task() is self._owner:
            self._examined.add(task)


def _error_of(task: asyncio.Task[Any]) -> BaseException | None:
    """Unlike `task.exception()`, this does not count as an examination."""
    return type(task).exception(task) if task.done() and not task.cancelled() else None


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # A thread can make a call for `run_coroutine_threadsafe`.
        return None


def _marked_as_async(wrapper: Callable[..., Any], method: Callable[..., Any]) -> Callable[..., Any]:
    """Makes `inspect` and `unittest.mock` treat the plain wrapper of an `async def` like that method."""
    if sys.version_info >= (3, 12):
        return inspect.markcoroutinefunction(wrapper)
    return _AsyncMethodProxy(wrapper, method)


class _AsyncMethodProxy:
    """Looks like `method`, and calls `wrapper`. Before Python 3.12, `inspect` goes only by a function's code."""

    def __init__(self, wrapper: Callable[..., Any], method: Callable[..., Any]) -> None:
        self._wrapper = wrapper
        self._method = method
        functools.update_wrapper(self, method)

    def __getattribute__(self, name: str) -> Any:
        return FunctionType if name == "__class__" else super().__getattribute__(name)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._method, name)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        return self if instance is None else MethodType(self, instance)

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        return self._wrapper(*arguments, **options)
