"""Finds out whether another thread is waiting for the current one.

A new thread does not inherit context variables, and Python does not record which thread started it. Only the stacks
show that one thread cannot continue until another has finished.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from types import FrameType

from ._frames import _local_variable, _thread_stacks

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


def _threads_awaiting_current() -> Iterator[int]:
    """Yields the ids of the threads that wait for this thread or its pool job, directly or not, the nearest first."""
    stacks = _thread_stacks()
    threads = {thread.ident: thread for thread in threading.enumerate()}
    awaited = {ident: _awaited_objects(stack) for ident, stack in stacks.items()}
    found = [threading.get_ident()]
    for ident in found:
        jobs = [_local_variable(frame, "self") for frame in stacks.get(ident, []) if _function_of(frame) == _POOL_JOB]
        work = [threads.get(ident), *(getattr(job, "future", None) for job in jobs)]
        identities = {id(part) for part in work if part is not None}
        for other, objects in awaited.items():
            if other not in found and not identities.isdisjoint(map(id, objects)):
                found.append(other)
                yield other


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
