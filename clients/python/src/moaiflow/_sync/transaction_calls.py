"""Follows a transaction's calls through threads. `_async/transaction_calls.py` has the same interface."""

from __future__ import annotations

import contextlib
import functools
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar, cast

from .._call_log import _CallKind, _CallLog, _TransactionCall

_Method = TypeVar("_Method", bound=Callable[..., Any])

# These modules catch the error that ends a thread or a job of a pool.
_THREAD_MODULES = ("threading", "concurrent.futures.thread")


class _Calls:
    """The calls of one run."""

    def __init__(self) -> None:
        self.log = _CallLog()
        # Guards the log and the transaction's state. A call holds it except during a request.
        self.lock = threading.RLock()

    @staticmethod
    def tracked(kind: _CallKind) -> Callable[[_Method], _Method]:
        """Decorates a transaction's method."""
        def decorate(method: _Method) -> _Method:
            @functools.wraps(method)
            def run(tx: Any, /, *arguments: Any, **options: Any) -> Any:
                call = _TransactionCall(kind, method.__name__, arguments[0] if arguments else options.get("key"))
                with tx._calls.lock, tx._calls.log.recording(call):
                    return method(tx, *arguments, **options)

            return cast(_Method, run)

        return decorate

    @contextlib.contextmanager
    def unlocked(self) -> Iterator[None]:
        self.lock.release()
        try:
            yield
        finally:
            self.lock.acquire()

    @staticmethod
    def quiet_pauses(*, is_shared: bool, has_drafts: bool) -> int:
        """How many pauses without a call show that no late write is about to arrive.

        More would catch a slower thread, but delay each program that merely keeps a reference to its transaction.
        """
        return 20 if is_shared and threading.active_count() > 1 else 0

    @staticmethod
    def pause() -> None:
        time.sleep(0.0005)

    @staticmethod
    def unstarted_writes() -> list[_TransactionCall]:
        """Returns nothing, because a blocking call starts at once."""
        return []

    def unseen_error(self) -> BaseException | None:
        """Returns the error of an edit or a write, if it has ended a thread or a job and was not raised elsewhere."""
        for error in self.log.errors:
            # Each frame that an error reaches becomes the head of its traceback.
            if error.__traceback__ and error.__traceback__.tb_frame.f_globals.get("__name__") in _THREAD_MODULES:
                return error
        return None
