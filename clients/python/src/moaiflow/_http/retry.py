"""Decides when a failed request is retried, at which hub, and which error the caller gets in the end."""

from __future__ import annotations

import http.client
import math
import os
import random
import re
import time
from collections.abc import Iterator

from .._core.errors import HubError, NotTheHub, Unreachable
from .._core.signals import _is_from_signal_handler
from .endpoint import _Endpoint
from .token_source import _TokenUnavailable
from .waits import _EXIT_TIMEOUT

# The errors that a transport raises when a connection or a response is broken.
_TRANSPORT_ERRORS = (OSError, http.client.HTTPException)
# OpenSSL's reasons for an invalid certificate, or for a server that does not speak TLS.
_PERMANENT_TLS_ERRORS = {
    "CERTIFICATE_VERIFY_FAILED", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE",
    "WRONG_VERSION_NUMBER",
}
# The longest pause of `transact`, in seconds, after its first attempt and after any attempt. Longer pauses waste fewer
# attempts on a contended part, but leave the key idle.
_FIRST_CONFLICT_PAUSE = 0.01
_MAX_CONFLICT_PAUSE = 0.5


class _AttemptFailed(Exception):
    """One attempt got no usable response."""

    def __init__(
        self, error: Exception, *, retry_after: float | None = None, had_no_effect: bool = False,
        is_permanent: bool = False,
    ) -> None:
        if _is_from_signal_handler(error):
            raise error
        message = str(error) or type(error).__name__
        if isinstance(error, http.client.IncompleteRead):
            message = "the response is truncated"
        elif isinstance(error, http.client.BadStatusLine) and not isinstance(error, ConnectionError):
            message = f"the response is not HTTP: {_excerpt(message)}"
        super().__init__(message)
        self.error = error
        # The seconds that the server asked the client to wait.
        self.retry_after = retry_after
        # The hub certainly did not apply the request.
        self.had_no_effect = had_no_effect
        # The hub may have applied the request.
        is_reported = isinstance(error, HubError) and error.code not in ("not_the_hub", "outcome_unknown")
        self.is_ambiguous = not (had_no_effect or is_reported)
        # Retrying will not help until the configuration is fixed.
        self.is_permanent = is_permanent

    @staticmethod
    def to_connect(error: Exception) -> _AttemptFailed:
        is_permanent = getattr(error, "reason", None) in _PERMANENT_TLS_ERRORS
        return _AttemptFailed(error, had_no_effect=True, is_permanent=is_permanent)

    def final_error(
        self, method: str, endpoint: _Endpoint, path: str, *, patience: float, timeout: float, is_ambiguous: bool
    ) -> Exception:
        """The error to raise if this was the last attempt. `is_ambiguous` covers the earlier attempts too."""
        error = self.error
        if isinstance(error, HubError):
            # The hub's response to this attempt says nothing about earlier ones.
            is_complete = error.code == "outcome_unknown" or not is_ambiguous
            if self.is_permanent or (is_complete and not isinstance(error, NotTheHub)):
                return error
        parts = [f"{error.status} {error.detail}" if isinstance(error, HubError) else str(self)]
        if patience:
            parts.append(f"tried for {patience:.0f} s")
        if is_ambiguous:
            parts.append("the write may have been applied, so check before you repeat it")
        if self.is_permanent:
            parts.append("check that the certificate is valid for this host, and use https:// only with a TLS proxy")
        elif isinstance(error, _TokenUnavailable):
            parts.append("check the function that you passed as token=")
        elif isinstance(error, TimeoutError) and not self.had_no_effect:
            parts.append(f"to wait longer than {timeout:g} s for a response, pass timeout= to the client")
        elif not isinstance(error, HubError) or isinstance(error, NotTheHub):
            parts.append("check that 'moai-flow serve' is running at that address")
            if _might_expect_proxy(endpoint.host):
                parts.append("the client ignores HTTP_PROXY and HTTPS_PROXY")
        unreachable = Unreachable(f"{method} {endpoint.url}{path}: {'; '.join(parts)}")
        unreachable.__cause__ = error
        return unreachable


def _conflict_pauses() -> Iterator[float]:
    """Yields the seconds to wait after each attempt that another write has outdated."""
    longest = _FIRST_CONFLICT_PAUSE
    while True:
        yield random.uniform(0, longest)
        longest = min(longest * 2, _MAX_CONFLICT_PAUSE)


class _Backoff:
    """Exponential backoff with jitter, so that clients do not all retry at once.

    It lasts for `patience` seconds from the first failure. Time spent waiting at a healthy hub does not count.
    """

    def __init__(self, patience: float) -> None:
        self._patience = patience
        self._deadline: float | None = None
        self._delay = 0.05
        self._failures = 0
        # The time until which each hub has asked not to be retried.
        self._not_before: dict[_Endpoint, float] = {}

    @property
    def has_started(self) -> bool:
        return self._deadline is not None

    def next_delay(self, at_least: float = 0.0, *, is_endless: bool = False) -> float | None:
        """The seconds to sleep, or None if the time is up. The last delay ends at the deadline."""
        now = time.monotonic()
        if self._deadline is None:
            self._deadline = now + self._patience
        remaining = math.inf if is_endless else self._deadline - now
        if remaining <= 0:
            return None
        delay = max(self._delay * random.uniform(0.5, 1.5), at_least * random.uniform(1.0, 1.25))
        self._delay = min(self._delay * 2, 2.0)
        return min(delay, remaining)

    def next_attempt(
        self, endpoints: list[_Endpoint], failed: _Endpoint, retry_after: float | None, *, is_endless: bool
    ) -> tuple[_Endpoint, float] | None:
        """The hub to try next and the delay before that. None if the time is up and every hub has been tried."""
        now = time.monotonic()
        self._failures += 1
        self._not_before[failed] = now + (retry_after or 0.0)
        start = endpoints.index(failed) + 1
        candidates = endpoints[start:] + endpoints[:start]
        # One hub's Retry-After does not apply to the others.
        delays = [max(0.0, self._not_before.get(endpoint, now) - now) for endpoint in candidates]
        delay = self.next_delay(min(delays), is_endless=is_endless or self._failures < len(endpoints))
        return None if delay is None else (candidates[delays.index(min(delays))], delay)


def _cleanup_limits(error: BaseException) -> dict[str, float]:
    """The time limits for releasing a lease or lock after `error`.

    They are short if the program is exiting, the call was cancelled, or the hub is already known to be unreachable.
    """
    can_wait = isinstance(error, Exception) and not isinstance(error, Unreachable)
    return {} if can_wait else {"patience": _EXIT_TIMEOUT, "timeout": _EXIT_TIMEOUT}


def _renewal_limits(interval: float, timeout: float) -> dict[str, float]:
    """The time limits for a heartbeat or renewal, so that a late response does not delay the next one."""
    return {"patience": interval / 2, "timeout": min(timeout, max(interval, 1.0))}


def _excerpt(text: str) -> str:
    """A page's title or first words, for an error message."""
    title = re.search(r"<title[^>]*>(.*?)</title", text[:65_536], re.IGNORECASE | re.DOTALL)
    words = " ".join((title[1] if title else text[:200]).split())
    words = "".join(character for character in words if character.isprintable())
    return f'"{words[:80]}"' if words else "without content"


def _might_expect_proxy(host: str) -> bool:
    is_configured = any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ)
    return is_configured and host not in ("localhost", "::1") and not host.startswith("127.")
