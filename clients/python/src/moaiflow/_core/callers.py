"""Tells apart the threads and asyncio tasks that share an object."""

from __future__ import annotations

import contextvars
import sys
import threading
import weakref
from typing import Any


class _Caller:
    """A thread or a task. Only contexts refer to it, so it disappears with a handler whose thread is reused."""

    def __init__(self, owner: object) -> None:
        self._owner: weakref.ref[Any] = weakref.ref(owner)

    @staticmethod
    def current() -> _Caller:
        owner = _running_task() or threading.current_thread()
        caller = _CURRENT_CALLER.get(None)
        if caller is None or caller._owner() is not owner:
            caller = _Caller(owner)
            _CURRENT_CALLER.set(caller)
        return caller

    @staticmethod
    def inherited() -> _Caller:
        """Like `current`, but a task counts as the caller that started it, as `asyncio.wait_for` needs."""
        return _CURRENT_CALLER.get(None) or _Caller.current()

    @property
    def has_ended(self) -> bool:
        owner = self._owner()
        if isinstance(owner, threading.Thread):
            return not owner.is_alive()
        return owner is None or bool(owner.done())


_CURRENT_CALLER: contextvars.ContextVar[_Caller] = contextvars.ContextVar("moaiflow_caller")


def _running_task() -> object:
    """Does not import asyncio. A program that has a task has imported it already."""
    current_task = getattr(sys.modules.get("asyncio"), "current_task", None)
    try:
        return None if current_task is None else current_task()
    except RuntimeError:  # This thread has no event loop.
        return None
