"""Keeps a client's access token, and gets a new one from the program's function."""

from __future__ import annotations

import contextvars
import functools
import os
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from .._core.errors import HubError
from .endpoint import _clean_token

# A call that hangs keeps its thread. With this many, the client waits for them instead of starting another.
_MAX_TOKEN_CALLS = 16


class _TokenUnavailable(ConnectionError):
    """The token function has raised, or has not returned in time."""


def _token_problem(error: Exception | None) -> str | None:
    """Says why a request has failed, if that is because the token function has not supplied a valid token."""
    if isinstance(error, HubError):
        return error.detail if error._awaits_token else None
    return str(error.__cause__) if error and isinstance(error.__cause__, _TokenUnavailable) else None


@dataclass(eq=False)
class _Credential:
    """One result of the function. Its identity tells it from an equal later result."""

    token: str | None = field(repr=False)

    @functools.cached_property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}


@dataclass(eq=False)
class _TokenCall:
    deadline: float
    # Set if the call began before a logout, so that its token may be the previous user's.
    is_outdated: bool = False
    outcome: _Credential | BaseException | None = None
    watchers: set[Callable[[], None]] = field(default_factory=set)


@dataclass
class _TokenCalls:
    lock: threading.RLock = field(default_factory=threading.RLock)
    running: list[_TokenCall] = field(default_factory=list)


class _TokenSource:
    """All threads and event loops of a process share it. The function runs in a thread, because it may hang."""

    def __init__(self, token: str | Callable[[], object] | None) -> None:
        self.function = token if callable(token) else None
        self.current = None if callable(token) else _Credential(_clean_token(token))
        # By process, because a fork copies neither a running call nor the holder of a lock.
        self._calls: dict[int, _TokenCalls] = {}
        self._is_logged_out = False

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_calls": {}}

    def discard(self, refused: _Credential) -> bool:
        """Returns whether another token can follow."""
        if self.function is None:
            return False
        with self._own_calls.lock:
            if self.current is refused:
                self.current = None
        return True

    def log_out(self) -> None:
        """Drops the function's token, which belongs to the previous user."""
        if self.function is None:
            return
        with self._own_calls.lock:
            self.current = None
            self._is_logged_out = True
            for call in self._own_calls.running:
                call.is_outdated = True

    def note_join(self) -> None:
        """Drops the token again, because a request since the logout may have got the previous user's."""
        if self._is_logged_out:
            self.log_out()
            self._is_logged_out = False

    def note_rejection(self, error: Exception) -> None:
        """Marks a 401 as temporary if another token can follow."""
        if isinstance(error, HubError):
            error._awaits_token = error.status == 401 and self.function is not None

    def has_expired_in_wait(self, error: HubError) -> bool:
        """Whether the hub had accepted the new token of a long poll, so that its 401 is not a second refusal."""
        return self.function is not None and error.status == 401 and "while the request waited" in error.detail

    def request(self, function: Callable[[], object], now: float, timeout: float) -> _TokenCall:
        """Returns the call to wait for, and starts `function` unless a call is running within its time."""
        calls = self._own_calls
        with calls.lock:
            if self.current is not None:
                return _TokenCall(now, outcome=self.current)
            if calls.running and not (last := calls.running[-1]).is_outdated and now < last.deadline:
                return last
            if len(calls.running) >= _MAX_TOKEN_CALLS:
                # The request waits for its timeout rather than for the previous user's token.
                return _TokenCall(now + timeout) if calls.running[-1].is_outdated else calls.running[-1]
            call = _TokenCall(now + timeout)
            threading.Thread(
                target=contextvars.copy_context().run, args=(self._run, function, call), name="moaiflow-token",
                daemon=True).start()
            calls.running.append(call)
            return call

    @property
    def _own_calls(self) -> _TokenCalls:
        return self._calls.setdefault(os.getpid(), _TokenCalls())

    def _run(self, function: Callable[[], object], call: _TokenCall) -> None:
        outcome: _Credential | BaseException
        try:
            token = function()
            if not isinstance(token, str):
                raise TypeError(f"its result must be a string, not {type(token).__name__}")
            outcome = _Credential(_clean_token(token))
        except BaseException as error:  # noqa: BLE001, because the waiting requests report it
            outcome = error
        with self._own_calls.lock:
            self._own_calls.running.remove(call)
            if self.current is None and isinstance(outcome, _Credential) and not call.is_outdated:
                self.current = outcome
            call.outcome = outcome
        for watcher in list(call.watchers):
            watcher()
