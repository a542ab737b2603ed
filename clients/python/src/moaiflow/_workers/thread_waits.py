"""Finds out whether another thread is waiting for the current one.

A new thread does not inherit the scope of locks, and Python does not record which thread started it. Only the stacks
show that one thread cannot continue until another has finished.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from types import FrameType

from .._core.frames import _local_variable, _thread_stacks

# The functions that wait for threads or futures, by module and name, with the variable that holds them.
_WAITING_FUNCTIONS = {
    ("threading", "join"): "self",
    ("concurrent.futures._base", "result"): "self",
    ("concurrent.futures._base", "exception"): "self",
    ("concurrent.futures._base", "wait"): "fs",
    ("concurrent.futures._base", "as_completed"): "fs",
    ("concurrent.futures._base", "result_iterator"): "fs",
    ("concurrent.futures.thread", "shutdown"): "self",
}
# The function in which a pool's thread runs one job.
_POOL_JOB = ("concurrent.futures.thread", "run")


@dataclass(frozen=True)
class _ThreadActivity:
    # The futures of the pool jobs that it runs, and the threads and futures that it waits for.
    jobs: list[object]
    awaited: list[object]


# Without the GIL, the activity of each waiting thread, by its id.
_PUBLISHED_WAITS: dict[int, _ThreadActivity] = {}


def _threads_awaiting_current() -> Iterator[int]:
    """Yields the ids of the threads that wait for this thread or its pool job, directly or not, the nearest first."""
    activities = {ident: _activity_of(stack) for ident, stack in _thread_stacks().items()} or (
        _PUBLISHED_WAITS.copy() | {threading.get_ident(): _own_activity()})
    threads = {thread.ident: thread for thread in threading.enumerate()}
    found = [threading.get_ident()]
    for ident in found:
        jobs = activities[ident].jobs if ident in activities else []
        identities = {id(part) for part in (threads.get(ident), *jobs) if part is not None}
        for other, activity in activities.items():
            if other not in found and not identities.isdisjoint(map(id, activity.awaited)):
                found.append(other)
                yield other


@contextlib.contextmanager
def _publishing_wait() -> Iterator[None]:
    ident = threading.get_ident()
    # A signal handler or a finalizer can wait during another wait.
    if ident in _PUBLISHED_WAITS:
        yield
        return
    try:
        _PUBLISHED_WAITS[ident] = _own_activity()
        yield
    finally:
        _PUBLISHED_WAITS.pop(ident, None)


def _own_activity() -> _ThreadActivity:
    stack = []
    frame = sys._getframe().f_back
    while frame is not None:
        stack.append(frame)
        frame = frame.f_back
    return _activity_of(stack)


def _activity_of(stack: list[FrameType]) -> _ThreadActivity:
    jobs = (_local_variable(frame, "self") for frame in stack if _function_of(frame) == _POOL_JOB)
    return _ThreadActivity([getattr(job, "future", None) for job in jobs], _awaited_objects(stack))


def _awaited_objects(stack: list[FrameType]) -> list[object]:
    objects: list[object] = []
    for frame in stack:
        if variable := _WAITING_FUNCTIONS.get(_function_of(frame)):
            value = _local_variable(frame, variable)
            # A pool that shuts down waits for all of its threads.
            value = getattr(value, "_threads", value)
            objects += value if isinstance(value, (list, tuple, set, dict)) else [value]
    return objects


def _function_of(frame: FrameType) -> tuple[str, str]:
    return frame.f_globals.get("__name__", ""), frame.f_code.co_name
