"""Reads the stacks of running threads.

In CPython 3.11 and 3.12, a read of a frame holds a raw pointer into the other thread's stack. If the read runs a
finalizer, that can release the GIL. The other thread then reuses the memory, and the read returns an arbitrary object
or crashes. So no read here may run a finalizer.
"""

from __future__ import annotations

import functools
import gc
import operator
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

_READ_VALUES = "__moaiflow_read_values__"


def _has_gil() -> bool:
    return getattr(sys, "_is_gil_enabled", lambda: True)()


def _current_frames() -> dict[int, FrameType]:
    """Like `sys._current_frames`, which can deadlock in Python 3.11 if it starts a garbage collection."""
    frames: dict[int, FrameType] = _read_atomically(sys._current_frames)[0]
    return frames


def _thread_stacks() -> dict[int, list[FrameType]]:
    """The frames of each thread, innermost first. Without the GIL, no read is safe, so there are no stacks."""
    if not _has_gil():
        return {}
    stacks: dict[int, list[FrameType]] = {}
    frame: FrameType | None
    for ident, frame in _current_frames().items():
        stacks[ident] = []
        while frame is not None:
            stacks[ident].append(frame)
            (frame,) = _read_atomically(functools.partial(getattr, frame, "f_back"))
    return stacks


def _local_variable(frame: FrameType, name: str) -> object:
    """Returns None if the variable has no value."""
    if sys.version_info[:2] not in ((3, 11), (3, 12)):
        return frame.f_locals.get(name)
    copies = map(dict.copy, map(operator.attrgetter("f_locals"), [frame]))
    snapshot, values = _read_atomically(functools.partial(getattr, frame, "f_locals"), copies.__next__)
    # The next read replaces the values in the frame's snapshot. A second reference keeps it from finalizing them.
    values.pop(_READ_VALUES, None)
    snapshot.setdefault(_READ_VALUES, {}).update({id(value): value for value in values.values()})
    return values.get(name)


def _read_atomically(*reads: Callable[[], Any]) -> list[Any]:
    """Calls functions that are written in C, without a garbage collection or a thread switch.

    `map` calls them without bytecode in between, so no other thread can run or see that the collector is off.
    """
    call = operator.methodcaller("__call__")
    # A read allocates a frame object or a dict. Since 3.12, an allocation no longer starts a collection.
    if sys.version_info[:2] != (3, 11) or not gc.isenabled():
        return list(map(call, reads))
    try:
        return list(map(call, (gc.disable, *reads, gc.enable)))[1:-1]
    except BaseException:
        gc.enable()
        raise
