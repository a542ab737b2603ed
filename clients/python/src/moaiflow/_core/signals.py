"""Cooperates with the program's signal handlers."""

from __future__ import annotations

import contextlib
import functools
import os
import signal
import threading
import traceback
import types
from collections.abc import Callable, Iterator
from typing import Any

# The callbacks of the running workers with their process ids, and the handlers to restore after the last has returned.
_stop_callbacks: list[tuple[int, Callable[[], None]]] = []
_replaced_handlers: dict[int, Any] = {}


def _is_from_signal_handler(error: BaseException) -> bool:
    """Whether a signal handler raised the error. The client must not retry after it, even if it is a TimeoutError."""
    handlers = {_code_of(signal.getsignal(number)) for number in signal.valid_signals()}
    return any(frame.f_code in handlers for frame, _ in traceback.walk_tb(error.__traceback__))


def _is_interrupt(error: BaseException) -> bool:
    """Whether a signal caused a SystemExit or KeyboardInterrupt, as opposed to the code that was running."""
    if threading.current_thread() is not threading.main_thread():
        return False
    # The default handler for Ctrl-C leaves no frame in the traceback.
    is_default = signal.getsignal(signal.SIGINT) is signal.default_int_handler
    return (is_default and isinstance(error, KeyboardInterrupt)) or _is_from_signal_handler(error)


def _code_of(handler: object) -> types.CodeType | None:
    """The code that runs when a function, method, partial or callable object is called."""
    while isinstance(handler, functools.partial):
        handler = handler.func
    function = handler if hasattr(handler, "__code__") or not callable(handler) else type(handler).__call__
    return getattr(function, "__code__", None)


@contextlib.contextmanager
def _on_stop_signal(callback: Callable[[], None]) -> Iterator[None]:
    """Calls `callback` on SIGINT and SIGTERM during the block. Handlers that the program installed stay in place.

    Does nothing outside the main thread, which alone can set handlers.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    entry = os.getpid(), callback
    _stop_callbacks.append(entry)
    for number in (signal.SIGINT, signal.SIGTERM):
        handler = signal.getsignal(number)
        is_from_asyncio_run = getattr(getattr(handler, "func", None), "__module__", None) == "asyncio.runners"
        if handler in (signal.SIG_DFL, signal.default_int_handler) or is_from_asyncio_run:
            _replaced_handlers[number] = signal.signal(number, _handle_stop_signal)
    try:
        yield
    finally:
        _stop_callbacks.remove(entry)
        if not _stop_callbacks:
            _restore_handlers()


def _handle_stop_signal(number: int, _frame: object) -> None:
    callbacks = [callback for process, callback in _stop_callbacks if process == os.getpid()]
    for callback in callbacks:
        callback()
    if not callbacks:
        # A forked child inherits this handler but not the workers, so the signal must have its usual effect.
        _restore_handlers()
        signal.raise_signal(number)


def _restore_handlers() -> None:
    while _replaced_handlers:
        number, handler = _replaced_handlers.popitem()
        if signal.getsignal(number) is _handle_stop_signal:
            signal.signal(number, handler)
