"""Decodes responses, and tells the hub's own responses from those of proxies and other servers."""

from __future__ import annotations

import contextlib
import datetime
import email.utils
import http.client
import json
import math
import time
import urllib.parse
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from .._core.errors import HubError, LeaseLost, MergeConflict, NotTheHub, OutOfBounds, SchemaViolation, TaskExpired
from .._core.models import JSON, _Event
from .retry import _AttemptFailed, _excerpt

# The longest Retry-After that the client honours, in seconds. A server that asks for an hour is usually back sooner.
_MAX_RETRY_AFTER = 10.0
# The client does not ask for compression, but some proxies compress anyway.
_COMPRESSED_ENCODINGS = ("gzip", "x-gzip", "deflate")


@dataclass
class _Head:
    """The status and headers of a response."""

    status: int
    # By lowercase name. A repeated header has only one of its values.
    fields: dict[bytes, bytes]

    def header(self, name: str) -> str | None:
        """Looks up a header, ignoring case."""
        value = self.fields.get(name.lower().encode())
        return None if value is None else value.decode("latin-1").strip()

    @property
    def content_type(self) -> str:
        return (self.header("Content-Type") or "").partition(";")[0].strip().lower()

    @property
    def encoding(self) -> str:
        return (self.header("Content-Encoding") or "").strip().lower()

    @property
    def is_decodable(self) -> bool:
        return self.encoding in ("", "identity", *_COMPRESSED_ENCODINGS)

    def decompressor(self) -> Callable[[bytes], bytes]:
        """Returns a function that decompresses the consecutive chunks of the body."""
        if self.encoding not in _COMPRESSED_ENCODINGS:
            return bytes
        stream = zlib.decompressobj(wbits=32 + zlib.MAX_WBITS)

        def decompress(chunk: bytes) -> bytes:
            try:
                return stream.decompress(chunk)
            except zlib.error as error:
                raise http.client.HTTPException(f"the response is truncated or corrupt: {error}") from error

        return decompress


@dataclass
class _Response:
    """A complete response."""

    head: _Head
    # A JSON object, or a description of any other body.
    content: dict[str, JSON] | str

    @staticmethod
    def decode(head: _Head, body: bytes, *, expects_json: bool = True) -> _Response:
        """Raises HTTPException if the response is truncated."""
        if b"content-encoding" in head.fields:
            body = head.decompressor()(body)
        if expects_json:
            try:
                content = json.loads(body)
                if isinstance(content, dict):
                    return _Response(head, content)
            except (ValueError, RecursionError) as error:
                is_empty_error = head.status >= 300 and not body
                if head.content_type.endswith("json") and head.is_decodable and not is_empty_error:
                    # Servers send complete JSON, so the rest was lost in transit.
                    raise http.client.HTTPException(f"the response is truncated: {error}") from error
        if not body and head.status < 300 and not (head.header("Content-Length") or head.header("Transfer-Encoding")):
            # A proxy can pass on headers that were cut short as if they were complete.
            raise http.client.HTTPException("the response's headers are truncated")
        summary = _excerpt(body.decode(errors="replace")) if head.is_decodable else f"compressed with {head.encoding}"
        return _Response(head, f"{head.content_type or 'a body'} {summary}")

    def result(self, method: str, url: str, path: str, has: str | None) -> dict[str, JSON]:
        """Returns the body if it is a hub's and reports success. `has` names a field that such a body contains."""
        if isinstance(self.content, dict) and 200 <= self.head.status < 300 and (has is None or has in self.content):
            return self.content
        raise self.error(method, url, path)

    def error(self, method: str, url: str, path: str) -> HubError | _AttemptFailed:
        """Returns HubError if the hub rejected the request for good, and _AttemptFailed for any other response."""
        status, content = self.head.status, self.content
        request = f"{method} {url}{path}"
        retry_after = None
        if status >= 400:
            retry_after = _parse_retry_after(self.head.header("Retry-After"), self.head.header("Date"))
        if isinstance(content, dict):
            if status >= 400 and isinstance(content.get("code"), str) and isinstance(content.get("detail"), str):
                code = content["code"]
                error = _error_class(content)(status, content, request)
                if code == "misdirected":
                    # Another hub now has the port of a folder's hub.
                    return _AttemptFailed(error, had_no_effect=True, is_permanent=True)
                if status in (408, 429, 503) and code != "not_reached":
                    had_no_effect = code in ("busy", "not_ready", "rate_limited", "shutting_down")
                    return _AttemptFailed(error, retry_after=retry_after, had_no_effect=had_no_effect)
                return error
            content = "JSON that has " + (", ".join(map(str, list(content)[:5])) or "no fields")
        # 511 asks for a login to the network. 501 and 505 mean that the server will never handle the request.
        is_outage = status in (408, 425, 429) or (status >= 500 and status not in (501, 505, 511))
        problem = {"code": "not_the_hub", "detail": self._advice(content, url, path, is_outage)}
        return _AttemptFailed(
            NotTheHub(status, problem, request), retry_after=retry_after, had_no_effect=status in (429, 503),
            is_permanent=not is_outage)

    def _advice(self, content: str, url: str, path: str, is_outage: bool) -> str:
        """Says what responded in place of the hub, and what to do about it."""
        server, target = self.head.header("Server"), self.head.header("Location")
        if 300 <= self.head.status < 400 and target:
            with contextlib.suppress(ValueError):  # The header may not be a URL.
                target = urllib.parse.urljoin(url + path, target)
            if target.endswith(path):
                return f"redirected to {target}; use Hub({target.removesuffix(path)!r}) to connect there"
            return f"redirected to {target}; give the client the address of the hub itself"
        content += f" from {server}" if server else ""
        if is_outage:
            return f"{content}: the hub behind this proxy is unavailable"
        return f"expected a hub, but got {content}; check that {url} leads to 'moai-flow serve'"


class _EventParser:
    """Parses server-sent events (WHATWG HTML, section 9.2)."""

    def __init__(self) -> None:
        self._name = "message"
        self._id: str | None = None
        self._data: list[str] = []
        self._partial_line: list[bytes] = []

    @property
    def is_within_line(self) -> bool:
        return any(self._partial_line)

    def feed(self, chunk: bytes) -> Iterator[_Event]:
        """Yields the events that the chunk completes."""
        *lines, rest = chunk.split(b"\n")
        if lines:
            lines[0] = b"".join([*self._partial_line, lines[0]])
            self._partial_line = []
        self._partial_line.append(rest)
        for line in lines:
            name, _, value = line.decode(errors="replace").rstrip("\r").partition(":")
            value = value.removeprefix(" ")
            if name == "event":
                self._name = value
            elif name == "id":
                self._id = value
            elif name == "data":
                self._data.append(value)
            elif not line.rstrip(b"\r"):
                try:
                    content = json.loads("\n".join(self._data)) if self._data else None
                except ValueError as error:
                    raise _AttemptFailed(http.client.HTTPException(f"an event is not JSON: {error}")) from error
                if isinstance(content, dict):
                    yield self._name, self._id, content
                self._name, self._id, self._data = "message", None, []


def _error_class(problem: dict[str, JSON]) -> type[HubError]:
    if problem["code"] == "unknown_task" and problem.get("expired"):
        return TaskExpired
    if problem["code"] == "merge_conflict":
        return MergeConflict
    if problem["code"] == "schema_violation":
        return SchemaViolation
    if problem["code"] == "out_of_bounds":
        return OutOfBounds
    return LeaseLost if problem["code"] == "lease_lost" else HubError


def _parse_retry_after(retry_after: str | None, date: str | None) -> float | None:
    """Converts Retry-After to seconds (RFC 9110, section 10.2.3). A date in it is relative to the server's clock."""
    if retry_after is None:
        return None
    try:
        seconds = float(retry_after)
    except ValueError:
        try:
            seconds = _parse_http_date(retry_after) - (_parse_http_date(date) if date else time.time())
        except (TypeError, ValueError, OverflowError):
            return None
    return None if math.isnan(seconds) else min(max(seconds, 0.0), _MAX_RETRY_AFTER)


def _parse_http_date(date: str) -> float:
    """Accepts all three HTTP date formats. They are in UTC, although one of them has no time zone."""
    return email.utils.parsedate_to_datetime(date).replace(tzinfo=datetime.timezone.utc).timestamp()
