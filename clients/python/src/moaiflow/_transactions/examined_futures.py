"""Notices when a program asks a task or a future for its error, which leaves no trace in the traceback."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any


def _on_examination(future: Any, notify: Callable[[FrameType], None]) -> None:
    """Passes the frame of each caller of `future.exception()` to `notify`, once the future is done."""
    def exception(*arguments: Any, **options: Any) -> Any:
        error = type(future).exception(future, *arguments, **options)
        notify(sys._getframe(1))
        return error

    with contextlib.suppress(AttributeError):  # Another event loop's tasks may have no attributes.
        future.exception = exception


def _stack_from(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
