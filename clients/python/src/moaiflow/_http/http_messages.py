"""Encodes HTTP/1.1 requests, and parses responses with httptools (decision 0066), without any I/O."""

from __future__ import annotations

import http.client
import re
import types

import httptools

from .endpoint import _Endpoint
from .responses import _Head

# The limit for a response's status line and headers, and for whatever separates two parts of its body.
_MAX_FRAMING_BYTES = 65_536
_MAX_FIELDS = 128
_MAX_INTERIM_RESPONSES = 100
_END_OF_HEAD = re.compile(rb"\n\r?\n")
_PARSER_ERRORS = (httptools.HttpParserError, httptools.HttpParserUpgrade)


def _encode_request(endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], body: bytes | None) -> bytes:
    lines, text = endpoint.constant_headers, path
    for name, value in headers.items():
        line = f"{name}: {value}"
        lines += f"{line}\r\n"
        text += line
    if " " in path or not text.isprintable():
        raise ValueError(f"the path or a header of {method} {path!r} contains an invalid character")
    if body is not None or method in ("POST", "PUT", "PATCH"):
        lines += f"Content-Length: {len(body or b'')}\r\n"
    return f"{method} {endpoint.prefix}{path} HTTP/1.1\r\n{lines}\r\n".encode() + (body or b"")


def _encode_probe(endpoint: _Endpoint) -> bytes:
    return _encode_request(endpoint, "GET", "/readyz", {}, None)


class _ResponseParser:
    """Parses one response as its bytes arrive. It raises the same errors as `http.client`."""

    def __init__(self) -> None:
        self.head: _Head | None = None
        # The part of the body that the caller has not removed yet.
        self.body = bytearray()
        self.is_complete = False
        # Whether the connection can carry another request, which must not receive any bytes of this response.
        self.allows_reuse = False
        self._keeps_alive = False
        self._interim_responses = 0
        self._taken_bytes = 0
        # The bytes that have arrived since the body last grew.
        self._framing_bytes = 0
        self._start_message()

    def feed(self, data: bytes) -> None:
        while self.head is None:
            if not data:
                return
            data = self._feed_head(data)
        size = len(self.body)
        try:
            self._parser.feed_data(data)
        except _PARSER_ERRORS:
            if self._unended:
                raise http.client.IncompleteRead(bytes(self.body)) from None
            # Stray bytes follow the response.
            self._keeps_alive = False
        if not self._unended:
            self.is_complete, self.allows_reuse = True, self._keeps_alive
            return
        self._framing_bytes = 0 if len(self.body) > size else self._framing_bytes + len(data)
        if self._framing_bytes > _MAX_FRAMING_BYTES:
            raise http.client.LineTooLong("a chunk's size or the trailers")

    def feed_end(self) -> None:
        """Handles the orderly end of the connection."""
        if self.head is None:
            if not self._head_bytes:
                raise http.client.RemoteDisconnected("Remote end closed connection without response")
            raise self._head_error(http.client.IncompleteRead(b""))
        if self.is_complete:
            return
        encoding, length = self.head.header("Transfer-Encoding"), self.head.header("Content-Length")
        if encoding and encoding.lower().endswith("chunked"):
            raise http.client.IncompleteRead(bytes(self.body))
        if length and not encoding:
            raise http.client.IncompleteRead(bytes(self.body), int(length) - self._taken_bytes - len(self.body))
        self.is_complete = True

    def take_body(self) -> bytes:
        """Removes and returns the part of the body that has arrived."""
        part = bytes(self.body)
        self.body.clear()
        self._taken_bytes += len(part)
        return part

    def _start_message(self) -> None:
        self._head_bytes = b""
        self._fields: dict[bytes, bytes] = {}
        # Empty once the message has ended.
        self._unended = [True]
        # Only built-in functions are safe here. A signal handler could run within a Python function, and httptools
        # would replace its exception. The second `pop` of `on_message_begin` fails, which stops at stray bytes.
        self._parser = httptools.HttpResponseParser(types.SimpleNamespace(
            on_message_begin=[True].pop, on_header=self._fields.__setitem__, on_body=self.body.extend,
            on_message_complete=self._unended.pop))
        # `http.client` accepts these too.
        self._parser.set_dangerous_leniencies(
            lenient_chunked_length=True, lenient_optional_cr_before_lf=True, lenient_spaces_after_chunk_size=True)

    def _feed_head(self, data: bytes) -> bytes:
        """Returns the bytes after the headers. Stopping there separates an interim response from the next one."""
        received = self._head_bytes + data
        start = len(self._head_bytes)
        end = _END_OF_HEAD.search(received)
        head = self._head_bytes = received[:end.end()] if end else received
        try:
            self._parser.feed_data(head[start:])
        except _PARSER_ERRORS as error:
            raise self._head_error(http.client.HTTPException(f"the response has invalid headers: {error}")) from None
        if (size := len(head)) > _MAX_FRAMING_BYTES:
            raise http.client.LineTooLong("the headers")
        if head.count(b"\n") > _MAX_FIELDS + 1:
            raise http.client.HTTPException("the response has too many headers")
        if end is None:
            return b""
        status, version = self._parser.get_status_code(), self._parser.get_http_version()
        if status < 100 or version not in ("1.1", "1.0"):
            raise self._head_error(http.client.UnknownProtocol(f"HTTP/{version}"))
        if status >= 200:
            fields = dict(zip(map(bytes.lower, self._fields), self._fields.values(), strict=True))
            self.head = _Head(status, fields)
            # The parser's `should_keep_alive` forgets the headers as soon as a message has ended.
            is_closing = b"connection" in fields and b"close" in fields[b"connection"].lower()
            self._keeps_alive = version == "1.1" and not is_closing
        else:
            self._interim_responses += 1
            if self._interim_responses == _MAX_INTERIM_RESPONSES:
                raise http.client.HTTPException("the server sends only interim responses")
            self._start_message()
        return received[size:]

    def _head_error(self, error: http.client.HTTPException) -> http.client.HTTPException:
        """Returns `error`, unless the response does not even have a status."""
        if self._parser.get_status_code() >= 100:
            return error
        return http.client.BadStatusLine(self._head_bytes.partition(b"\n")[0].decode("latin-1").removesuffix("\r"))
