# Generated from _async/credentials.py by Tools/generate-python. Do not edit.
"""Waits for the token of a request."""

from __future__ import annotations

import contextlib
import time

from .._http.retry import _AttemptFailed
from .._http.token_source import _Credential, _TokenSource, _TokenUnavailable
from .._http.waits import _Waits
from .concurrency import _Inbox, _Runtime


def _credential_from(source: _TokenSource, timeout: float, waits: _Waits | None = None) -> _Credential:
    """Raises _AttemptFailed if the token function raises or takes longer than `timeout`, or if `waits` ends."""
    if (current := source.current) is not None or source.function is None:
        return current or _Credential(None)
    now = time.monotonic()
    call = source.request(_Runtime.for_thread(source.function, timeout), now, timeout)
    deadline = min(call.deadline, now + timeout)
    inbox = _Inbox()
    call.watchers.add(inbox.wake)
    try:
        with waits.on_end(inbox.wake) if waits else contextlib.nullcontext():
            while call.outcome is None and now < deadline and not (waits and waits.is_ended):
                inbox.wait(min(deadline - now, 60.0))
                now = time.monotonic()
    finally:
        call.watchers.discard(inbox.wake)
    outcome = call.outcome
    if isinstance(outcome, _Credential):
        return outcome
    problem = f"did not return within {timeout:g} s" if outcome is None else f"failed with {outcome!r}"
    error = _TokenUnavailable(f"the token function {problem}")
    error.__cause__ = outcome
    raise _AttemptFailed(error, had_no_effect=True)
