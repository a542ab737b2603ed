"""Follows a transaction's calls through threads. `_async/transaction_calls.py` has the same interface."""

from __future__ import annotations

import contextlib
import functools
import sys
import threading
import time
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, TypeVar, cast

from .._core.frames import _current_frames
from .._transactions.call_log import _CallKind, _CallLog, _RunPhase, _TransactionCall
from .._transactions.examined_futures import _module_of, _on_examination, _stack_from

_Method = TypeVar("_Method", bound=Callable[..., Any])

# These modules catch the error that ends a thread or a job of a pool.
_THREAD_MODULES = ("threading", "concurrent.futures.thread")


class _Calls:
    """The calls of one run. Create it in the thread that runs the function."""

    def __init__(self) -> None:
        self.log = _CallLog()
        # Guards the log and the transaction's state. A call holds it except during a request.
        self.lock = threading.RLock()
        self._owner = threading.get_ident()
        # The threads that have made a late write, each with the outermost frame of its job.
        self._late_writers: dict[int, FrameType] = {}
        # The errors that the function has got from a future as a value.
        self._examined: list[BaseException] = []

    @staticmethod
    def tracked(kind: _CallKind) -> Callable[[_Method], _Method]:
        """Decorates a transaction's method."""
        def decorate(method: _Method) -> _Method:
            @functools.wraps(method)
            def run(tx: Any, /, *arguments: Any, **options: Any) -> Any:
                call = _TransactionCall(kind, method.__name__, arguments[0] if arguments else options.get("key"))
                calls: _Calls = tx._calls
                with calls.lock, calls.log.recording(call):
                    try:
                        return method(tx, *arguments, **options)
                    except Exception as error:
                        calls._follow_job(error)
                        raise
                    finally:
                        if calls.log.is_late(call):
                            calls._late_writers[threading.get_ident()] = _job_frame(sys._getframe())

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
    def try_unstarted_writes() -> bool:
        """Returns False, because a blocking call starts at once."""
        return False

    def is_late_writer_running(self) -> bool:
        """Whether a thread may go on to another write, after a late one that had no effect."""
        if self.log.harmless_write is None:
            return False
        frames = _current_frames()
        return any(job in _stack_from(frames.get(thread)) for thread, job in self._late_writers.copy().items())

    def unsettled_writes(self) -> list[_TransactionCall]:
        harmless = self.log.harmless_write
        return [harmless] if harmless and self.is_late_writer_running() else []

    def unseen_error(self) -> BaseException | None:
        """Returns the error of an edit or a write, if it has ended a thread or a job and has reached no other code."""
        for error in self.log.errors:
            # Each frame that an error reaches becomes the head of its traceback.
            is_kept = error.__traceback__ and _module_of(error.__traceback__.tb_frame) in _THREAD_MODULES
            if is_kept and error not in self._examined:
                return error
        return None

    def close(self) -> None:
        self.log.phase = _RunPhase.ENDED

    def _follow_job(self, error: Exception) -> None:
        """Watches the future of the current thread's job, if it runs in a pool."""
        def note_examination(caller: FrameType) -> None:
            if threading.get_ident() == self._owner and _is_direct(caller):
                self._examined.append(error)

        if threading.get_ident() == self._owner:
            return
        for frame in _stack_from(sys._getframe()):
            is_runner = _module_of(frame) == "concurrent.futures.thread"
            if is_runner and (future := getattr(frame.f_locals.get("self"), "future", None)):
                _on_examination(future, note_examination)
                if self._is_owner_examining(future):
                    self._examined.append(error)

    def _is_owner_examining(self, future: object) -> bool:
        """Whether the function already waits in `future.exception()`."""
        return any(
            frame.f_code.co_name == "exception" and frame.f_locals.get("self") is future and _is_direct(frame.f_back)
            for frame in _stack_from(_current_frames().get(self._owner)))


def _is_direct(caller: FrameType | None) -> bool:
    """False for a callback, which may only log an error, and for `concurrent.futures.wait`."""
    return all(_module_of(frame) != "concurrent.futures._base" for frame in _stack_from(caller))


def _job_frame(frame: FrameType) -> FrameType:
    """The outermost frame of the job or the thread's function that has led to `frame`."""
    while frame.f_back is not None and _module_of(frame.f_back) not in _THREAD_MODULES:
        frame = frame.f_back
    return frame
