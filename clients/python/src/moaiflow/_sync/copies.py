# Generated from _async/copies.py by Tools/generate-python. Do not edit.
"""A local copy of one key, which stays synchronized in the background.

One loop runs exchanges. Each uploads edits, then downloads changes. The event stream only wakes that loop.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import datetime
import enum
import functools
import os
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Generic, get_args

from .._edits import Draft, _Edit, _EditLog, _Progress, _Value
from .._encoding import _idempotency_key, _quote
from .._errors import EditRejected, HubError, Unreachable, WaitEnded, _is_transient, _log
from .._frozen import _READ_ONLY
from .._models import Batch
from .._operations import _difference
from .._retry import _Backoff
from .._waits import _EXIT_TIMEOUT, _Waits
from ..types import CRDTType
from .concurrency import _Inbox
from .uploads import _Uploader

if TYPE_CHECKING:
    from .swarm import Swarm

_MAX_SYNC_REQUESTS = 1000
_DRAFT_TIMEOUT = 30


class _CopyPhase(enum.Enum):
    CONNECTING = enum.auto()
    OPEN = enum.auto()
    CLOSING = enum.auto()
    CLOSED = enum.auto()


class SynchronizedCopy(Generic[_Value]):
    """A local copy of one key, which follows its changes and takes part in full syncs. Get it from `State.copy`.

    Each edit counts exactly once, even across disconnects and hub restarts. Any thread can read and edit the copy.
    After a permanent error, such as a deleted swarm, `value`, `edit` and `flush` raise that error.
    """

    def __init__(self, swarm: Swarm, agent: str, key: str, type: CRDTType) -> None:
        if type not in get_args(CRDTType):
            raise ValueError(f"the type must be counter, set, map or register, not {type!r}")
        if swarm.hub._consistency.level == "stale":
            raise ValueError('a stale read could hide a copy\'s own edits; use a client with consistency="session"')
        self.key = key
        self.type: CRDTType = type
        self._swarm = swarm
        self._agent = agent
        self._runtime = swarm.hub._runtime
        self._process = os.getpid()
        # Guards the edits and the phase. It is never held during a request.
        self._lock = threading.RLock()
        # Held for a whole `edit` block, so that each thread starts from the edits of the others.
        self._draft_lock = threading.RLock()
        self._edits = _EditLog(key, type)
        self._phase = _CopyPhase.CONNECTING
        self._error: Exception | None = None
        self._uploader = _Uploader(swarm, agent, key, self._delivered)
        self._sync_requests: collections.deque[tuple[str, _Progress]] = collections.deque()
        self._is_exchange_due = False
        self._inbox = _Inbox()
        self._waiters: set[_Inbox] = set()
        # Independent of `end_waits`, after which a program must still be able to deliver its edits.
        self._waits = _Waits()
        self._resources = contextlib.ExitStack()

    def __enter__(self) -> SynchronizedCopy[_Value]:
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if error is None:
            self.close()
        else:
            self._close_and_log()

    if not TYPE_CHECKING:
        # Type checkers would take this method, or a setter, as permission to assign.
        def __setattr__(self, name, value):
            if name == "value":
                raise AttributeError(_READ_ONLY)
            super().__setattr__(name, value)

    @property
    def value(self) -> _Value:
        """The latest known value with your own edits, without a request. It is read-only, so use `edit`."""
        self._check_error()
        value: _Value = self._edits.shown
        return value

    @contextlib.contextmanager
    def edit(self) -> Iterator[Draft[_Value]]:
        """Lets you change `draft.value` in a plain `with` block. The difference is sent in the background.

        An exception discards the draft. So does an invalid value, for which the end of the block raises TypeError or
        ValueError. With 10,000 unsent edits, it raises RuntimeError. Threads edit one at a time, so keep the block
        short.
        """
        self._check_open()
        if not self._draft_lock.acquire(timeout=_DRAFT_TIMEOUT):
            raise TimeoutError(f"another thread has been editing {self.key} for {_DRAFT_TIMEOUT} s; keep edits short")
        try:
            yield from self._draft()
        finally:
            self._draft_lock.release()

    def _draft(self) -> Iterator[Draft[_Value]]:
        with self._lock:
            before = self._edits.shown
            base = self._edits.cursor
        draft = Draft(before)
        try:
            yield draft
            if operations := _difference(self.type, before, draft.value):
                with self._lock:
                    self._check_open()
                    self._edits.add(_Edit(operations, base, datetime.datetime.now(datetime.timezone.utc)))
                self._request_exchange()
        finally:
            draft._close(self._edits.shown)

    def flush(self) -> None:
        """Waits until the hub has all earlier edits, and `value` has all changes from before this call.

        Raises:
            EditRejected: The hub has rejected an edit since the previous flush.
            Unreachable: There was no progress for the client's `patience`. The copy keeps its edits and retries.
        """
        self._check_open()
        self._synchronize(self._patience)
        self._raise_rejection()

    def close(self) -> None:
        """Flushes and stops the copy. Raises if edits were rejected or could not be delivered."""
        self._close(self._patience)

    # Opening and closing

    @property
    def _patience(self) -> float:
        # A client that does not retry still needs time for one attempt.
        return self._swarm.hub.patience or self._swarm.hub.timeout

    def _open(self) -> None:
        # Unlike atexit, this also runs when a multiprocessing child ends. The import is slow.
        from multiprocessing.util import Finalize

        name = f"moaiflow-{self._agent}-copy"
        self._runtime.copies.add(self)
        self._resources.callback(self._runtime.copies.discard, self)
        self._resources.callback(Finalize(None, self._at_exit, exitpriority=0).cancel)
        try:
            exchanges = functools.partial(self._repeat, self._exchange_when_due)
            self._resources.callback(self._runtime.background(name, exchanges, self._close_and_log))
            self._resources.callback(self._runtime.background(name, functools.partial(self._repeat, self._listen)))
            # The stream's first event starts the first exchange.
            self._wait_for(_Progress(exchanges=1, edits=0), self._swarm.hub.patience + self._swarm.hub.timeout)
        except BaseException:
            self._stop()
            raise

    def _close(self, patience: float) -> None:
        if os.getpid() != self._process:
            return
        with self._lock:
            if self._phase is _CopyPhase.CLOSED:
                return
            self._phase = _CopyPhase.CLOSING
        try:
            self._deliver_edits(patience)
            self._uploader.close()
        finally:
            self._stop()
        self._raise_rejection()

    def _deliver_edits(self, patience: float) -> None:
        """Flushes. If the hub has all edits, an outage is neither worth a long wait nor an error."""
        try:
            self._synchronize(patience if self._edits.unsent else min(patience, _EXIT_TIMEOUT))
        except Exception:
            if self._edits.unsent:
                raise

    def _close_and_log(self) -> None:
        # Rejected and undelivered edits have been logged already.
        with contextlib.suppress(Exception):
            self.close()

    def _at_exit(self) -> None:
        self._runtime.call_if_sync(functools.partial(_close_copies, list(self._runtime.copies), should_raise=False))
        self._stop()

    def _stop(self) -> None:
        with self._lock:
            if self._phase is _CopyPhase.CLOSED:
                return
            self._phase = _CopyPhase.CLOSED
        if count := len(self._edits.unsent):
            _log.error("the copy of %s has closed with %d edits that may not have reached the hub", self.key, count)
        self._end_background()
        self._resources.close()

    def _end_background(self) -> None:
        self._waits.end()
        self._inbox.wake()
        self._wake_waiters()

    def _check_error(self) -> None:
        if os.getpid() != self._process:
            raise RuntimeError(f"the copy of {self.key} belongs to the parent process; open another one")
        if self._error is not None:
            raise self._error.with_traceback(None)

    def _check_open(self) -> None:
        self._check_error()
        if self._phase is not _CopyPhase.OPEN:
            raise RuntimeError(f"the copy of {self.key} is closed; open another one")

    # Flushing

    def _synchronize(self, patience: float) -> None:
        with self._lock:
            goal = self._edits.goal()
        self._request_exchange()
        self._wait_for(goal, patience)

    def _wait_for(self, goal: _Progress, patience: float) -> None:
        inbox = _Inbox()
        self._waiters.add(inbox)
        try:
            confirmed = self._edits.progress.edits
            deadline = time.monotonic() + patience
            while not self._edits.has_reached(goal):
                if self._waits.is_ended:
                    self._check_open()
                if self._edits.progress.edits > confirmed:
                    confirmed = self._edits.progress.edits
                    deadline = time.monotonic() + patience
                if (remaining := deadline - time.monotonic()) <= 0:
                    raise Unreachable(
                        f"could not synchronize {self.key} within {patience:g} s, and {len(self._edits.unsent)} edits "
                        f"are undelivered; check that the hub at {self._swarm.hub._endpoint.url} is running")
                inbox.wait(min(remaining, 60.0))
        finally:
            self._waiters.discard(inbox)

    def _wake_waiters(self) -> None:
        for inbox in list(self._waiters):
            inbox.wake()

    def _raise_rejection(self) -> None:
        with self._lock:
            if rejection := self._edits.take_rejection():
                raise rejection

    # Background work

    def _repeat(self, step: Callable[[], None]) -> None:
        """Runs `step` until the copy is closed or has a permanent error."""
        backoff = _Backoff(0)
        with contextlib.suppress(WaitEnded):
            while not self._waits.is_ended:
                try:
                    step()
                    backoff = _Backoff(0)
                except Exception as error:  # noqa: BLE001, because the copy's methods raise it
                    self._waits.check()
                    is_transient = isinstance(error, (HubError, Unreachable)) and _is_transient(error)
                    if not is_transient or self._edits.cursor is None:
                        self._fail(error)
                        return
                    if not backoff.has_started:
                        _log.warning("the copy of %s cannot synchronize (%s); retrying", self.key, error)
                    self._swarm.hub._back_off(backoff, self._waits, is_endless=True)

    def _fail(self, error: Exception) -> None:
        if self._edits.cursor is not None:
            _log.warning("the copy of %s has stopped: %s", self.key, error)
        self._error = error
        self._end_background()

    def _listen(self) -> None:
        route = f"{self._swarm._path}/state/{_quote(self.key)}/events"
        events = self._swarm.hub._events(route, {"agent_id": self._agent}, resumes=False, waits=self._waits)
        with contextlib.closing(events):
            for name, _, data in events:
                with self._lock:
                    if self._phase is _CopyPhase.CONNECTING:
                        self._phase = _CopyPhase.OPEN
                    if name == "state_request" and len(self._sync_requests) < _MAX_SYNC_REQUESTS:
                        self._sync_requests.append((data["request_id"], self._edits.goal()))
                self._request_exchange()
        raise HubError(404, {"code": "unknown_swarm", "detail": f"the swarm {self._swarm.name} was deleted"})

    def _request_exchange(self) -> None:
        if not self._is_exchange_due:
            self._is_exchange_due = True
            self._inbox.wake()

    def _exchange_when_due(self) -> None:
        if not (self._is_exchange_due or self._edits.unsent):
            self._inbox.wait(60.0)
            return
        # Drop the wake-ups that this exchange serves.
        self._inbox.wait(0)
        self._is_exchange_due = False
        try:
            self._exchange()
            self._answer_syncs()
        except BaseException:
            self._is_exchange_due = True
            raise

    def _exchange(self) -> None:
        with self._lock:
            batch = self._edits.start_exchange()
        self._uploader.upload(batch)
        changes = self._download()
        with self._lock:
            self._edits.confirm(changes)
        self._wake_waiters()

    def _delivered(self, rejection: EditRejected | None) -> None:
        if rejection is not None:
            _log.warning("the hub rejected an edit of %s: %s", self.key, rejection)
        with self._lock:
            self._edits.deliver(rejection)

    def _download(self) -> Batch:
        try:
            # A set comes whole, because the hub defines its order.
            return self._swarm.state.changes(self._edits.cursor, self.key, whole=self.type == "set")
        except HubError as error:
            if error.code != "future_revision":
                raise
        # The hub's data folder was replaced by an older copy.
        return dataclasses.replace(self._swarm.state.changes(None, self.key, whole=True), snapshot=True)

    def _answer_syncs(self) -> None:
        while self._sync_requests and self._edits.has_reached(self._sync_requests[0][1]):
            path = f"/sync/{_quote(self._sync_requests[0][0])}/responses"
            body = {"agent_id": self._agent, "base": self._edits.cursor}
            try:
                self._swarm._call("POST", path, body, key=_idempotency_key())
            except HubError as error:
                if _is_transient(error):
                    raise
                if error.code != "unknown_request":
                    _log.warning("%s's answer for %s was not accepted: %s", self._agent, self.key, error)
            self._sync_requests.popleft()


def _close_copies(copies: list[SynchronizedCopy[Any]], *, should_raise: bool = True) -> None:
    """Closes all copies of a client, and raises the first error. It waits only once for a hub that is down."""
    errors: list[Exception] = []
    for copy in copies:
        is_down = any(isinstance(error, Unreachable) for error in errors)
        try:
            copy._close(0 if is_down else copy._patience)
        except Exception as error:  # noqa: BLE001, because it is raised below
            errors.append(error)
    if errors and should_raise:
        raise errors[0]
