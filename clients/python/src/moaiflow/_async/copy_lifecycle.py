"""Opens and closes a synchronized copy, and waits for its hub and its store."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Callable, Iterator

from .._callers import _Caller
from .._copy_store import _CopyStore
from .._endpoint import _PROBE_TIMEOUT
from .._errors import EditRejected, StoreError, Unreachable, _log
from .._live_copy import _LiveCopy
from .._models import JSON
from .._pending_edits import _PendingEdit
from .._rejections import _Author
from .._store_file import _StoreFile
from .._store_records import _StoreRecorder
from .._waits import _EXIT_TIMEOUT, _Waits
from .concurrency import _AsyncInbox
from .copy_registry import _AsyncCopyRegistry
from .streams import _AsyncStreamingClient

# The seconds for which the opening of a stored copy waits for the hub's current value.
_STORED_OPEN_TIMEOUT = 2.0
# The seconds after which a disk counts as hung.
_DISK_TIMEOUT = 60.0


class _AsyncCopyLifecycle:
    def __init__(
        self, client: _AsyncStreamingClient, swarm: str, live: _LiveCopy, folder: str | os.PathLike[str] | None, *,
        is_brief: bool = False,
    ) -> None:
        """A copy that `is_brief` only sends the edits of an existing store, until another copy wants that store."""
        if client._consistency.level == "stale":
            raise ValueError('a stale read could hide a copy\'s own edits; use a client with consistency="session"')
        self.key = live.key
        self._client = client
        self._swarm = swarm
        self._process = os.getpid()
        self._live = live
        self._edits = live.state.edits
        self._is_closing = False
        self._has_stopped = False
        self._registry = _AsyncCopyRegistry.of(client)
        self._lock = self._registry.lock
        if folder is not None:
            agent = None if live.is_read_only else live.agent
            owner = {"swarm": swarm, "agent": agent, "key": live.key, "kind": self._edits.kind}
            file = _StoreFile(folder, owner, is_brief=is_brief)
            live.store = _CopyStore(file, _StoreRecorder(live.state, live.own_id), self._lock)
        self._store = live.store

    def _reading(self) -> contextlib.AbstractContextManager[object]:
        """A forked process has no background loops, and its copy of the lock may be held forever."""
        return self._lock if os.getpid() == self._process else contextlib.nullcontext()

    # Opening and closing

    @property
    def _patience(self) -> float:
        # A client that does not retry still needs time for one attempt.
        return self._client.patience or self._client.timeout

    async def _open(self, initial: JSON) -> None:
        """`initial` is the frozen value with which a new store starts, or _ABSENT."""
        if self._store is not None:
            await self._load(self._store, initial)
        with self._lock:
            self._link, self._dispatcher = self._registry.add(self, self._swarm)
        try:
            await self._wait_for_first_attempt()
        except BaseException as error:
            self._stop()
            try:
                if isinstance(error, Exception):
                    await self._wait_for_release(_EXIT_TIMEOUT)
            finally:
                self._abandon()
            raise
        if self._store is not None:
            self._store.file.lock.note_open()

    async def _wait_for_first_attempt(self) -> None:
        live = self._live

        def has_outcome() -> bool:
            return live.has_ended or not live.is_new

        def has_tried() -> bool:
            return has_outcome() or live.connection_error is not None or self._is_store_wanted

        if self._store is not None:
            await self._wait_until(has_tried, _STORED_OPEN_TIMEOUT)
            # A program must be able to read the edits that the hub will never take.
            if self._edits.pending or self._store.recorder.refused:
                return
        else:
            await self._wait_until(has_outcome, self._client.patience)
            # An attempt that times out is followed by a probe, which finds the cause.
            attempt = self._client.timeout + 2 * _PROBE_TIMEOUT
            await self._wait_until(has_tried, attempt)
            if not has_outcome():
                raise live.connection_error or self._stall_error(self._client.patience + attempt)
        self._check_open()

    def _stop_editing(self) -> bool:
        """Returns whether edits are pending."""
        with self._lock:
            self._is_closing = True
            return bool(self._edits.pending)

    def _stop(self) -> None:
        with self._lock:
            if self._has_stopped:
                return
            self._is_closing = True
            self._has_stopped = True
            self._link.remove(self._live)
        self._offer_store()
        if self._store is None and (count := len(self._edits.pending)):
            _log.error("the copy of %s has closed with %d edits that may not have reached the hub", self.key, count)

    async def _wait_for_release(self, timeout: float) -> bool:
        return await self._wait_until(lambda: self._live.is_released, timeout)

    def _abandon(self) -> None:
        """Stops the copy without waiting for the hub."""
        self._stop()
        self._link.stop_if_unused()
        self._registry.forget(self)
        if self._store is not None:
            self._store.close(5 * _EXIT_TIMEOUT)

    def _check_process(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError(f"the copy of {self.key} belongs to the parent process; open another one")

    def _check_error(self) -> None:
        self._check_process()
        if self._live.error is not None:
            raise self._live.error.with_traceback(None)

    def _check_open(self) -> None:
        self._check_error()
        if self._is_closing:
            raise RuntimeError(f"the copy of {self.key} is closed; open another one")

    # The store

    async def _load(self, store: _CopyStore, initial: JSON) -> None:
        def report() -> None:
            if self._live.is_connected:
                self._link.schedule(self._live)
            self._live.notify()

        store.start(initial, report)
        try:
            await self._wait_for_store(store, lambda: store.is_loaded, lambda: False)
        except BaseException:
            store.close(_EXIT_TIMEOUT)
            raise

    def _offer_store(self) -> None:
        """Lets other openings in this process wait for the store."""
        if self._store is not None:
            self._store.file.lock.note_closing()

    @property
    def _is_store_wanted(self) -> bool:
        return self._store is not None and self._store.file.lock.is_wanted

    async def _save(self) -> None:
        if (store := self._store) is not None:
            changes = store.save_now()
            await self._wait_for_store(store, lambda: store.saved >= changes, lambda: store.attempted >= changes)

    async def _close_store(self) -> None:
        if (store := self._store) is not None:
            changes = store.save_now()
            store.close(0)
            await self._wait_for_store(store, lambda: store.is_closed and store.saved >= changes, lambda: False)

    async def _wait_for_store(
        self, store: _CopyStore, is_done: Callable[[], bool], has_tried: Callable[[], bool]
    ) -> None:
        await self._wait_until(lambda: is_done() or has_tried() or store.is_closed, _DISK_TIMEOUT)
        with self._lock:
            if not is_done():
                error = store.error or store.file.error("store_failed", "does not respond; check the folder's disk")
                raise error.with_traceback(None)

    @property
    def _save_error(self) -> StoreError | None:
        return None if self._store is None else self._store.error

    # Waiting

    @contextlib.contextmanager
    def _waiting_author(self) -> Iterator[_Author]:
        """Keeps the caller's rejections from other callers during the block."""
        with self._lock:
            author = self._live.rejections.author(_Caller.inherited())
            author.waits += 1
        try:
            yield author
        finally:
            with self._lock:
                author.waits -= 1

    async def _synchronize(self, patience: float, *, may_stay_offline: bool = False) -> None:
        if self._live.is_read_only:
            return
        may_hand_over = may_stay_offline or (self._store is not None and self._store.file.is_brief)
        with self._lock:
            flush = self._live.state.begin_flush()
            decided = self._edits.decided
            self._link.schedule(self._live)

        def is_over() -> bool:
            is_offline = may_stay_offline and not self._live.is_connected
            return flush.is_complete or is_offline or (may_hand_over and self._is_store_wanted)

        def has_progress() -> bool:
            has_failed = self._live.has_ended or self._save_error is not None
            return is_over() or has_failed or min(self._edits.decided, flush.edit) > decided

        try:
            while not is_over():
                if self._live.has_ended:
                    self._check_open()
                if self._save_error is not None:
                    await self._save()
                if not await self._wait_until(has_progress, patience):
                    raise self._stall_error(patience)
                decided = self._edits.decided
        finally:
            with self._lock:
                self._live.state.end_flush(flush)

    async def _wait_for_edit(self, edit: _PendingEdit | None, timeout: float | None) -> None:
        if edit is None:
            return
        self._check_process()
        with self._waiting_author():
            await self._wait_for_decision(edit, timeout)
        if edit.rejection is not None:
            edit.rejection._was_awaited = True
            raise edit.rejection.with_traceback(None)

    async def _wait_for_decision(self, edit: _PendingEdit, timeout: float | None) -> None:
        with self._lock:
            decided = self._edits.decided
            self._live.state.hurry(edit.number)
            self._link.schedule(self._live)

        def has_progress() -> bool:
            return edit.is_decided or self._live.has_ended or (timeout is None and self._edits.decided > decided)

        while not edit.is_decided:
            if self._live.has_ended:
                self._check_open()
            if not await self._wait_until(has_progress, self._patience if timeout is None else timeout):
                if timeout is None:
                    raise self._stall_error(self._patience)
                raise TimeoutError(f"the edit of {self.key} is still pending after {timeout:g} s; the copy keeps it")
            decided = self._edits.decided

    async def _wait_until(self, condition: Callable[[], bool], timeout: float, waits: _Waits | None = None) -> bool:
        """Returns False if the time is up or `waits` has ended."""
        deadline = time.monotonic() + timeout
        inbox = _AsyncInbox()

        def watch() -> None:
            if condition():
                inbox.wake()

        with self._lock:
            self._live.watchers.add(watch)
        try:
            with waits.on_end(inbox.wake) if waits else contextlib.nullcontext():
                while not condition():
                    remaining = deadline - time.monotonic()
                    if remaining <= 0 or (waits and waits.is_ended):
                        return False
                    await inbox.wait(min(remaining, 60.0))
            return True
        finally:
            self._live.watchers.discard(watch)

    def _stall_error(self, seconds: float) -> Exception:
        if error := self._save_error or self._live.token_error:
            return error.with_traceback(None)
        return Unreachable(
            f"could not synchronize {self.key} within {seconds:g} s, and {len(self._edits.pending)} edits are "
            f"undelivered; check that the hub at {self._client._endpoint.url} is running")

    def _take_rejection(self) -> EditRejected | None:
        with self._lock:
            return self._live.take_rejection()
