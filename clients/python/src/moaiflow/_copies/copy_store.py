"""Saves a copy or a collection in the background."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from typing import Generic, Protocol, TypeVar

from .._core.errors import StoreError, _log
from .._core.models import JSON
from .._diffs.patches import _PatchMisfit
from .._http.retry import _Backoff
from .store_file import _StoreFile
from .store_records import _StoreRecord


class _Recorder(Protocol):
    """Converts between the state in memory and the records of a store."""

    def restore(self, records: list[dict[str, JSON]], initial: JSON, now: float, clock_offset: float) -> None: ...

    def next_record(self, clock_offset: float, *, is_whole: bool) -> _StoreRecord: ...

    def note_saved(self, record: _StoreRecord) -> None: ...


_SomeRecorder = TypeVar("_SomeRecorder", bound=_Recorder)


@contextlib.contextmanager
def _replaying(file: _StoreFile) -> Iterator[None]:
    """Reports records that have valid checksums, but cannot be replayed."""
    try:
        yield
    except (_PatchMisfit, AttributeError, LookupError, RecursionError, TypeError, ValueError) as error:
        problem = f"has records that do not fit together ({error!r}); restore a backup, or use another folder"
        raise file.error("store_damaged", problem) from error


class _CopyStore(Generic[_SomeRecorder]):
    """Both clients save in a thread, so that neither a slow disk nor a busy event loop delays the other.

    Changes that arrive during one flush to disk share the next. `lock` guards the copy, and is never held during I/O.
    """

    def __init__(self, file: _StoreFile, recorder: _SomeRecorder, lock: threading.RLock) -> None:
        self.file = file
        self.recorder = recorder
        self._lock = lock
        self._wakeup = threading.Event()
        self._thread: threading.Thread | None = None
        self._is_closing = False
        # These count the copy's changes: all, those that the latest attempt had, and those on disk.
        self._changes = 1
        self.attempted = 0
        self.saved = 0
        self.is_loaded = False
        self.is_closed = False
        # Why loading or the latest attempt to save has failed.
        self.error: StoreError | None = None

    def start(self, initial: JSON, report: Callable[[], None]) -> None:
        """Loads the copy, and saves it from then on. It calls `report` with the lock after each step."""
        def report_wanted() -> None:
            with self._lock:
                report()

        self.file.lock.on_wanted = report_wanted
        self._thread = threading.Thread(
            target=self._run, args=(initial, report), name="moaiflow-copy-store", daemon=True)
        self._thread.start()

    def note_change(self) -> None:
        """The caller locks."""
        self._changes += 1
        if self.error is None and not self._wakeup.is_set():
            self._wakeup.set()

    def save_now(self) -> int:
        """Ends the backoff, and returns the count that `saved` must reach."""
        with self._lock:
            if self.error is not None:
                self._changes += 1
                self._wakeup.set()
            return self._changes

    def close(self, timeout: float) -> None:
        """Saves once more and unlocks the store, which continues in the background after `timeout` seconds."""
        self._is_closing = True
        self.file.lock.cancel()
        self._wakeup.set()
        if self._thread is not None and not self.is_closed:
            self._thread.join(timeout)

    def _run(self, initial: JSON, report: Callable[[], None]) -> None:
        try:
            self._load(initial)
            with self._lock:
                self.is_loaded = True
                report()
            self._save_until_closed(report)
        except StoreError as error:
            self.error = error
        finally:
            self.file.close()
            with self._lock:
                self.is_closed = True
                report()

    def _load(self, initial: JSON) -> None:
        records = self.file.open()
        now = time.monotonic()
        with _replaying(self.file):
            self.recorder.restore(records, initial, now, time.time() - now)

    def _save_until_closed(self, report: Callable[[], None]) -> None:
        backoff = _Backoff(0)
        while True:
            self._wakeup.clear()
            is_last = self._is_closing
            if self.saved < self._changes:
                self._save(report)
            if is_last:
                return
            if self.error is not None:
                self._wakeup.wait(backoff.next_delay(is_endless=True))
            elif self.saved == self._changes:
                backoff = _Backoff(0)
                self._wakeup.wait(60.0)

    def _save(self, report: Callable[[], None]) -> None:
        with self._lock:
            changes = self._changes
            record = self.recorder.next_record(time.time() - time.monotonic(), is_whole=self.file.needs_rewrite)
        failure = None
        try:
            (self.file.rewrite if record.is_whole else self.file.append)(record.fields)
        except (OSError, ValueError) as error:
            failure = self.file.error(
                "store_failed", f"cannot be saved ({error}), so changes are only in memory; check the folder's disk")
            failure.__cause__ = error
            if self.error is None:
                _log.warning("%s", failure)
        with self._lock:
            self.attempted = changes
            # A repeated failure does not change the status.
            if str(failure) != str(self.error):
                self.error = failure
            if failure is None:
                self.saved = changes
                self.recorder.note_saved(record)
            report()
