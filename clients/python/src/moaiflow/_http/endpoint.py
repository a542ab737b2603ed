"""Validates the addresses of hubs and access tokens."""

from __future__ import annotations

import functools
import math
import os
import re
import time
import urllib.parse

from .._core.release import __version__

_DEFAULT_URL = "http://127.0.0.1:8420"
# Seconds for which an idle connection is reused. The hub closes it after 75 s, which the client notices. A router may
# drop it after a few minutes without any notice.
_MAX_IDLE = 60.0
# With several hubs: the seconds of silence after which a hub is probed, and the seconds that it has to respond.
_PROBE_AFTER = 1.5
_PROBE_TIMEOUT = 2.0


class _Endpoint:
    """The address of one hub. A URL with parts that the client would ignore is rejected."""

    def __init__(self, url: str, hub_id: str | None = None) -> None:
        # For a folder's hub, the id that makes any other hub at this address reject the request.
        self.hub_id = hub_id
        url = url.strip()
        # Error messages must not reveal a password or token.
        redacted, has_user = re.subn(r"^(\w+://)?[^/]*@", r"\1…@", url)
        redacted, has_query = re.subn(r"[?#].*", "?…", redacted, flags=re.DOTALL)
        try:
            parts = urllib.parse.urlsplit(url)
            port = parts.port
        except ValueError:
            parts, port = urllib.parse.urlsplit(""), 0
        if has_user:
            raise ValueError(f"{redacted!r} cannot have a user or password; pass a token instead: Hub(url, token=…)")
        if has_query:
            raise ValueError(f"{redacted!r} cannot have a query or fragment; remove everything after the path")
        if parts.scheme not in ("http", "https") or not parts.hostname or port == 0:
            raise ValueError(f"{redacted!r} is not the URL of a hub; it must have the form http://127.0.0.1:8420")
        self.url = url.rstrip("/")
        self.scheme = parts.scheme
        self.host = parts.hostname
        self.port = port or (443 if parts.scheme == "https" else 80)
        self.prefix = urllib.parse.quote(parts.path.rstrip("/"), safe="/%:@!$&'()*+,;=~")
        # Whether the hub has reported a version that is at least the client's.
        self.is_current = False
        self._ready_at = -math.inf

    @functools.cached_property
    def constant_headers(self) -> str:
        """The header lines that every request has."""
        host = f"[{self.host.partition('%')[0]}]" if ":" in self.host else self.host.encode("idna").decode()
        authority = host if self.port == (443 if self.scheme == "https" else 80) else f"{host}:{self.port}"
        # Some proxies and firewalls reject a request that has no User-Agent.
        lines = [f"Host: {authority}", "Accept-Encoding: identity", f"User-Agent: moaiflow-python/{__version__}"]
        if self.hub_id:
            lines.append(f"Moai-Hub: {self.hub_id}")
        if not all(map(str.isprintable, lines)):
            raise ValueError(f"the host or the id of the hub at {self.url!r} contains an invalid character")
        return "\r\n".join(lines) + "\r\n"

    @property
    def was_just_ready(self) -> bool:
        """Whether the hub passed a probe so recently that another is not needed."""
        return time.monotonic() - self._ready_at < _PROBE_AFTER / 3

    def record_probe(self, status: int) -> bool:
        """Returns whether a status from /readyz means ready. A proxy that does not forward the path counts as ready."""
        if 502 <= status <= 504:
            return False
        self._ready_at = time.monotonic()
        return True


def _is_idle_too_long(since: tuple[float, float]) -> bool:
    """Whether a connection must not be reused. `since` is a result of `_clocks`."""
    return time.monotonic() - since[0] >= _MAX_IDLE or time.time() - since[1] >= _MAX_IDLE


def _parse_endpoints(urls: str) -> list[_Endpoint]:
    return [_Endpoint(url) for url in re.split(r",\s*(?=https?://)", urls)]


def _default_endpoints() -> list[_Endpoint]:
    try:
        return _parse_endpoints(os.environ.get("MOAI_FLOW_HUB", "").strip() or _DEFAULT_URL)
    except ValueError as error:
        raise ValueError(f"MOAI_FLOW_HUB is invalid: {error}") from None


def _clean_token(token: str | None) -> str | None:
    """Strips the line break and byte-order mark that a token has when it is read from a file."""
    token = (token or "").strip("\ufeff \t\r\n")
    if not (token.isascii() and token.isprintable()) or " " in token:
        raise ValueError("the token contains invalid characters; use the output of 'moai-flow token create'")
    return token or None
