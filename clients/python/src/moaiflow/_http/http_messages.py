"""Encodes HTTP/1.1 requests and parses responses (RFC 9112), without any I/O."""

from __future__ import annotations

import http.client
import math
import re
from collections.abc import Generator

from .._core.release import _IDENTITY_HEADERS
from .endpoint import _Endpoint
from .responses import _Head

_MAX_LINE_BYTES = 65_536
_MAX_FIELDS = 128
_MAX_INTERIM_RESPONSES = 100
_STATUS_LINE = re.compile(r"\s*(HTTP/\S+)\s+([1-9][0-9][0-9])(?:\s|$)")
_CHUNK_SIZE = re.compile(r"([0-9a-fA-F]{1,16})[ \t]*(?:;|$)")
_LENGTH = re.compile(r"([0-9]{1,18})(?:, *\1)*")


def _encode_request(endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], body: bytes | None) -> bytes:
    lines = [f"{method} {endpoint.prefix}{path} HTTP/1.1", f"Host: {endpoint.authority}", "Accept-Encoding: identity"]
    lines += [f"{name}: {value}" for name, value in headers.items()]
    if body is not None or method in ("POST", "PUT", "PATCH"):
        lines.append(f"Content-Length: {len(body or b'')}")
    if " " in path or not all(map(str.isprintable, lines)):
        raise ValueError(f"the path or a header of {method} {path!r} contains an invalid character")
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + (body or b"")


def _encode_probe(endpoint: _Endpoint) -> bytes:
    return _encode_request(endpoint, "GET", "/readyz", _IDENTITY_HEADERS, None)


class _ResponseParser:
    """Parses one response as its bytes arrive. It raises the same errors as `http.client`."""

    def __init__(self) -> None:
        self.head: _Head | None = None
        # The part of the body that the caller has not removed yet.
        self.body = bytearray()
        self.is_complete = False
        self._keeps_alive = False
        self._ends_at_close = False
        self._has_status = False
        # The bytes that a body with a Content-Length still lacks.
        self._missing_bytes: int | None = None
        self._unparsed = bytearray()
        # The generator pauses whenever it needs more bytes.
        self._steps = self._parse()

    @property
    def allows_reuse(self) -> bool:
        """Whether the connection can carry another request, which must not receive any bytes of this response."""
        return self.is_complete and self._keeps_alive and not self._unparsed

    def feed(self, data: bytes) -> None:
        self._unparsed += data
        next(self._steps, None)

    def feed_end(self) -> None:
        """Handles the orderly end of the connection."""
        if not self._has_status:
            if not self._unparsed:
                raise http.client.RemoteDisconnected("Remote end closed connection without response")
            _parse_status(self._unparsed.decode("latin-1"))
        if not (self.is_complete or self._ends_at_close):
            raise http.client.IncompleteRead(bytes(self.body), self._missing_bytes)
        self.is_complete = True

    def take_body(self) -> bytes:
        """Removes and returns the part of the body that has arrived."""
        part = bytes(self.body)
        self.body.clear()
        return part

    def _parse(self) -> Generator[None, None, None]:
        for _ in range(_MAX_INTERIM_RESPONSES):
            self._has_status = False
            version, status = _parse_status((yield from self._line()))
            self._has_status = True
            fields = yield from self._fields()
            if status >= 200:
                break
        else:
            raise http.client.HTTPException("the server sends only interim responses")
        self.head = _Head(status, lambda name: fields.get(name.lower()))
        if status not in (204, 304):
            yield from self._content(fields)
        self._keeps_alive = version != "HTTP/1.0" and "close" not in fields.get("connection", "").lower()
        self.is_complete = True

    def _content(self, fields: dict[str, str]) -> Generator[None, None, None]:
        if fields.get("transfer-encoding", "").lower().endswith("chunked"):
            yield from self._chunks()
        elif "content-length" not in fields:
            self._ends_at_close = True
            yield from self._copy(math.inf)
        elif length := _LENGTH.fullmatch(fields["content-length"]):
            self._missing_bytes = int(length[1])
            yield from self._copy(self._missing_bytes)
        else:
            raise http.client.HTTPException("the response has an invalid Content-Length")

    def _chunks(self) -> Generator[None, None, None]:
        while match := _CHUNK_SIZE.match((yield from self._line())):
            size = int(match[1], 16)
            if size == 0:
                yield from self._fields()
                return
            yield from self._copy(size)
            if (yield from self._line()):
                break
        raise http.client.IncompleteRead(bytes(self.body))

    def _fields(self) -> Generator[None, None, dict[str, str]]:
        fields: dict[str, str] = {}
        for _ in range(_MAX_FIELDS):
            if not (line := (yield from self._line())):
                return fields
            name, _colon, value = line.partition(":")
            name = name.lower()
            fields[name] = f"{fields[name]}, {value.strip()}" if name in fields else value.strip()
        raise http.client.HTTPException("the response has too many headers")

    def _line(self) -> Generator[None, None, str]:
        while (end := self._unparsed.find(b"\n", 0, _MAX_LINE_BYTES)) < 0:
            if len(self._unparsed) >= _MAX_LINE_BYTES:
                raise http.client.LineTooLong("a line of the response")
            yield
        line = self._unparsed[:end].decode("latin-1")
        del self._unparsed[:end + 1]
        return line.removesuffix("\r")

    def _copy(self, remaining: float) -> Generator[None, None, None]:
        while True:
            count = int(min(remaining, len(self._unparsed)))
            self.body += self._unparsed[:count]
            del self._unparsed[:count]
            remaining -= count
            if self._missing_bytes is not None:
                self._missing_bytes -= count
            if remaining == 0:
                return
            yield


def _parse_status(line: str) -> tuple[str, int]:
    """Returns the version and the status code."""
    if not (start := _STATUS_LINE.match(line)):
        raise http.client.BadStatusLine(line)
    if not start[1].startswith("HTTP/1."):
        raise http.client.UnknownProtocol(start[1])
    return start[1], int(start[2])
