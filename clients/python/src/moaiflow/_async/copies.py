"""A local copy of one key, which stays synchronized in the background."""

from __future__ import annotations

import contextlib
import inspect
import os
import threading
import time
from collections.abc import AsyncGenerator, Callable, Iterator
from typing import TYPE_CHECKING, Generic, cast, get_args

from .._callers import _Caller
from .._copy_changes import CopyChange, _ChangeQueue
from .._drafts import Draft, _Sealer, _Value
from .._edit_outcomes import EditOutcome
from .._encoding import _encode_json
from .._endpoint import _PROBE_TIMEOUT
from .._errors import EditRejected, Unreachable, _log
from .._frozen import _READ_ONLY
from .._live_copy import _LiveCopy
from .._model_edits import _TypedDraft
from .._model_types import _ModelClass, _ModelType
from .._models import JSON
from .._operations import _CopyKind
from .._patches import _patched, _Step, _value_at
from .._pending_edits import _OpenDraft, _PendingEdit
from .._quantities import _QuantityChanges
from .._rejections import _Author
from .._text_steps import _text_step
from .._waits import _EXIT_TIMEOUT, _Waits
from .concurrency import _AsyncExecutor, _AsyncInbox
from .copy_registry import _AsyncCopyRegistry, _close_copies
from .streams import _AsyncStreamingClient

_DRAFT_TIMEOUT = 30


class AsyncSynchronizedCopy(Generic[_Value]):
    """A local copy of one key, which follows its changes and takes part in full syncs. Get it from `AsyncState.copy`.

    Each edit counts exactly once, even across disconnects and hub restarts. Any thread can read and edit the copy.
    After a permanent error, such as a deleted swarm, `value`, `edit` and `flush` raise that error.
    """

    def __init__(
        self, client: _AsyncStreamingClient, swarm: str, agent: str, key: str, type: _CopyKind | _ModelClass, *,
        read_only: bool = False,
    ) -> None:
        self._model = _ModelType(key, type) if inspect.isclass(type) else None
        kind = "document" if self._model else cast(_CopyKind, type)
        if kind not in get_args(_CopyKind):
            raise ValueError(f"the type must be document, counter, set, map or register, or a model, not {type!r}")
        if not isinstance(key, str):
            raise TypeError(f"a key must be a string, not {key!r}")
        if client._consistency.level == "stale":
            raise ValueError('a stale read could hide a copy\'s own edits; use a client with consistency="session"')
        # A request that cannot be encoded would stop the client's other copies.
        _encode_json([agent, key])
        self.key = key
        self.type: _CopyKind = kind
        self._client = client
        self._process = os.getpid()
        self._live = _LiveCopy(agent, key, kind, is_read_only=read_only)
        self._edits = self._live.state.edits
        self._is_closing = False
        self._has_stopped = False
        # Held for a whole `edit` block, so that each thread starts from the edits of the others.
        self._draft_lock = threading.RLock()
        self._registry = _AsyncCopyRegistry.of(client)
        self._lock = self._registry.lock
        self._link, self._dispatcher = self._registry.add(self, swarm)

    async def __aenter__(self) -> AsyncSynchronizedCopy[_Value]:
        return self

    async def __aexit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        # Rejected and undelivered edits are also logged, so they need not replace the block's error.
        with contextlib.nullcontext() if error is None else contextlib.suppress(Exception):
            await self.close()

    if not TYPE_CHECKING:
        # Type checkers would take this method, or a setter, as permission to assign.
        def __setattr__(self, name, value):
            if name == "value":
                raise AttributeError(_READ_ONLY)
            super().__setattr__(name, value)

    @property
    def id(self) -> str:
        """The copy's `copy_id` in the report of a full sync."""
        return self._live.id

    @property
    def value(self) -> _Value:
        """The latest known value with your own edits, without a request. It is read-only, so use `edit`.

        A typed copy returns a new instance each time, and changing that instance has no effect. It raises
        `InvalidDocument` while the value does not fit the type.
        """
        self._check_error()
        value: _Value = self._model.read(self._edits.value) if self._model else self._edits.value
        return value

    @property
    def is_read_only(self) -> bool:
        return self._live.is_read_only

    @property
    def lost_edits(self) -> list[dict[str, JSON]]:
        """The newest 100 edits of this copy that the hub accepted, but that another agent's write has displaced."""
        self._check_process()
        with self._lock:
            return list(self._live.lost)

    @contextlib.contextmanager
    def edit(self) -> Iterator[Draft[_Value]]:
        """Lets you change `draft.value` in a plain `with` block. The difference is sent in the background.

        An exception discards the draft. So does a value that is invalid or passes the swarm's size limit, for which the
        end of the block raises TypeError or ValueError. With 10,000 unsent edits, it raises RuntimeError. Threads edit
        one at a time, so keep the block short. The blocks of asyncio tasks can overlap, and the hub then merges their
        edits. After the block, `draft.outcome` tells whether the hub has accepted the edit.
        """
        opened = self._begin_draft()
        try:
            before = self._edits.or_empty(opened.before)
            draft: Draft[_Value] = _TypedDraft(self._model, before) if self._model else Draft(before)
            try:
                yield draft
                edited = draft._edited()
                if self.type == "set" and isinstance(edited, (set, frozenset)):
                    edited = list(edited)
                sealer = _Sealer()
                after = sealer.seal(edited)
                quantities = sealer.quantities | draft._quantities()
                changes = _QuantityChanges(before, after, quantities) if quantities else None
                draft._outcome = self._record(opened, after, quantities=changes)
                # Released programs may reuse parts of the other kinds' drafts.
                if self.type == "document":
                    sealer.close_containers()
            finally:
                draft._close(self._edits.value)
        finally:
            self._end_draft(opened)

    def replace_text(self, path: str, start: int, end: int, text: str) -> EditOutcome:
        """Replaces the characters from `start` to `end` of a document's string, whose JSON Pointer is `path`.

        Unlike `edit`, it tells the hub exactly where a repeated letter was typed. Use it for the keys of an editor.
        """
        if self.type != "document":
            raise TypeError(f"only a document has texts, but {self.key} is open as a {self.type}; use edit()")
        if not (type(text) is str and type(start) is int and type(end) is int):
            raise TypeError(f"replace_text needs two integers and a string, not {start!r}, {end!r} and {text!r}")
        opened = self._begin_draft()
        try:
            old = _value_at(opened.before, path) if path[:1] in ("", "/") else None
            if not isinstance(old, str):
                raise ValueError(f"{self.key} has no string at {path!r}; create it with edit()")  # noqa: TRY004
            if not 0 <= start <= end <= len(old):
                raise ValueError(f"the string at {path!r} has {len(old)} characters, so no range from {start} to {end}")
            if old[start:end] == text:
                return EditOutcome(self, None)
            step = _text_step(path, old, start, end, text)
            after = _patched(opened.before, [step])
            if self._model:
                self._model.read(after)
            return self._record(opened, after, step)
        finally:
            self._end_draft(opened)

    def _begin_draft(self) -> _OpenDraft:
        self._check_open()
        if self._live.is_read_only:
            raise RuntimeError(
                f"the copy of {self.key} is read-only; to edit it, open it with member.state.copy(), without read_only")
        if not self._draft_lock.acquire(timeout=_DRAFT_TIMEOUT):
            raise TimeoutError(f"another thread has been editing {self.key} for {_DRAFT_TIMEOUT} s; keep edits short")
        try:
            with self._lock:
                self._live.rejections.author(_Caller.current()).has_edited = True
                return self._edits.begin_draft()
        except BaseException:
            self._draft_lock.release()
            raise

    def _record(
        self, opened: _OpenDraft, after: JSON, step: _Step | None = None, *, quantities: _QuantityChanges | None = None
    ) -> EditOutcome:
        self._check_process()
        with self._lock:
            if edit := self._edits.make_edit(opened, after, time.monotonic(), step):
                if self._is_closing or self._live.error is not None:
                    self._check_open()
                if quantities and quantities.paths:
                    edit.has_numeric_strings = True
                    edit.rules = quantities.rules
                self._edits.add(edit, opened, after)
                rejections = self._live.rejections
                rejections.expect(edit.number, rejections.author(_Caller.current()))
                self._link.schedule(self._live)
        return EditOutcome(self, edit)

    def _end_draft(self, opened: _OpenDraft) -> None:
        try:
            if os.getpid() == self._process:
                with self._lock:
                    self._edits.end_draft(opened)
        finally:
            self._draft_lock.release()

    async def flush(self) -> None:
        """Waits until the hub has all earlier edits, and `value` has all changes from before this call.

        For a read-only copy, it returns at once.

        If several threads or tasks share the copy, each learns of its own rejected edits. A flush raises another
        caller's rejection only if that caller has ended without learning of it, or if you have not edited since your
        previous flush. `close` raises any rejection that no flush has raised.

        Raises:
            EditRejected: The hub has rejected an edit since your previous flush.
            Unreachable: There was no progress for the client's `patience`. The copy keeps its edits and retries.
        """
        self._check_open()
        with self._waiting_author() as author:
            await self._synchronize(self._patience)
            with self._lock:
                rejection = self._live.rejections.take_for_flush(author)
        if rejection:
            raise rejection

    async def close(self) -> None:
        """Flushes and stops the copy. Raises if edits were rejected or could not be delivered."""
        if os.getpid() == self._process and not self._has_stopped:
            await _close_copies([self])

    # Changes

    def on_change(self, callback: Callable[[CopyChange], object]) -> Callable[[], None]:
        """Calls `callback` with each later change, and returns a function that unsubscribes it.

        The callbacks of a client run one at a time in the background. They can read, edit and flush copies, and their
        exceptions are logged. `value` may already have later changes. With asyncio, a callback can be a coroutine
        function.
        """
        self._check_error()
        return self._dispatcher.subscribe(self._live, _AsyncExecutor.adapt(callback))

    def changes(self) -> AsyncGenerator[CopyChange, None]:
        """Yields each change after this call, until the copy closes. Raises the error that stops the copy.

        A reader that falls 1,000 changes behind gets one change that replaces the whole value.
        """
        self._check_error()
        queue = _ChangeQueue()
        with self._lock:
            self._live.queues.add(queue)
        return self._read_changes(queue)

    async def _read_changes(self, queue: _ChangeQueue) -> AsyncGenerator[CopyChange, None]:
        waits = self._client._runtime.waits
        while True:
            self._check_process()
            with self._lock:
                change = queue.take()
                has_ended = self._live.has_ended
            if change is not None:
                yield change
            elif has_ended:
                self._check_error()
                return
            else:
                waits.check()
                await self._wait_until(lambda: bool(queue) or self._live.has_ended, 60.0, waits)

    # Opening and closing

    @property
    def _patience(self) -> float:
        # A client that does not retry still needs time for one attempt.
        return self._client.patience or self._client.timeout

    async def _open(self) -> None:
        live = self._live

        def has_outcome() -> bool:
            return live.has_ended or not live.is_new

        try:
            await self._wait_until(has_outcome, self._client.patience)
            # An attempt that times out is followed by a probe, which finds the cause.
            attempt = self._client.timeout + 2 * _PROBE_TIMEOUT
            await self._wait_until(lambda: has_outcome() or live.connection_error is not None, attempt)
            if not has_outcome():
                raise live.connection_error or self._unreachable(self._client.patience + attempt)
            self._check_open()
        except BaseException as error:
            self._stop()
            try:
                if isinstance(error, Exception):
                    await self._wait_for_release(_EXIT_TIMEOUT)
            finally:
                self._abandon()
            raise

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
        if count := len(self._edits.pending):
            _log.error("the copy of %s has closed with %d edits that may not have reached the hub", self.key, count)

    async def _wait_for_release(self, timeout: float) -> bool:
        return await self._wait_until(lambda: self._live.is_released, timeout)

    def _abandon(self) -> None:
        """Stops the copy without waiting for the hub."""
        self._stop()
        self._link.stop_if_unused()
        self._registry.forget(self)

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

    async def _synchronize(self, patience: float) -> None:
        if self._live.is_read_only:
            return
        with self._lock:
            flush = self._live.state.begin_flush()
            decided = self._edits.decided
            self._link.schedule(self._live)

        def has_progress() -> bool:
            return flush.is_complete or self._live.has_ended or min(self._edits.decided, flush.edit) > decided

        try:
            while not flush.is_complete:
                if self._live.has_ended:
                    self._check_open()
                if not await self._wait_until(has_progress, patience):
                    raise self._unreachable(patience)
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
                    raise self._unreachable(self._patience)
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

    def _unreachable(self, seconds: float) -> Unreachable:
        return Unreachable(
            f"could not synchronize {self.key} within {seconds:g} s, and {len(self._edits.pending)} edits are "
            f"undelivered; check that the hub at {self._client._endpoint.url} is running")

    def _take_rejection(self) -> EditRejected | None:
        with self._lock:
            return self._live.take_rejection()
