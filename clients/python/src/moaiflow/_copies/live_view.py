"""The state that copies and collections have in common, because they share a stream."""

from __future__ import annotations

import abc
import secrets
import weakref
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from .._core.errors import _log
from .copy_status import CopyStatus
from .copy_store import _CopyStore

_Queue = TypeVar("_Queue")


class _LiveView(abc.ABC, Generic[_Queue]):
    """The part of a copy or collection that the program's calls and the background loops share. The caller locks."""

    def __init__(self, name: str, agent: str, *, is_read_only: bool) -> None:
        self.own_id = secrets.token_hex(8)
        # For messages, such as "the copy of plan".
        self.name = name
        self.agent = agent
        self.is_read_only = is_read_only
        self.store: _CopyStore[Any] | None = None
        # Whether no stream has opened the view in this process.
        self.is_new = True
        # Unlike `is_open`, it stays true while the loops restart, or a stored copy changes its ID.
        self.is_connected = False
        # The permanent error that has stopped the view.
        self.error: Exception | None = None
        # Why the latest attempt to connect has failed, until the view is first opened.
        self.connection_error: Exception | None = None
        # Why the token function has not supplied a valid token for the latest attempt.
        self.token_error: Exception | None = None
        self.has_ended = False
        # Whether the client is done telling the hub that the view has ended.
        self.is_released = False
        # Each is called after anything that a caller may wait for.
        self.watchers: set[Callable[[], None]] = set()
        # The changes for each reader. An iterator that the program has dropped leaves this set.
        self.queues: weakref.WeakSet[_Queue] = weakref.WeakSet()

    @property
    def id(self) -> str:
        return self.own_id

    @property
    @abc.abstractmethod
    def is_open(self) -> bool:
        """Whether the current stream has opened the view."""

    @property
    def has_pending_edits(self) -> bool:
        return False

    @abc.abstractmethod
    def status(self) -> CopyStatus: ...

    @abc.abstractmethod
    def leave_stream(self) -> None:
        """The next stream must open the view again."""

    def disconnect(self) -> None:
        self.is_connected = False
        self.leave_stream()
        self.notify()

    def end(self, error: Exception | None) -> None:
        if error is not None and (self.store is not None or not self.is_new):
            _log.warning("%s has stopped: %s", self.name, error)
        self.error = error
        self.token_error = None
        self.has_ended = True
        self.disconnect()

    def notify(self) -> None:
        for watcher in list(self.watchers):
            watcher()


_AnyView = _LiveView[Any]
