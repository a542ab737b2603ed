"""Opens, uses and probes the sync client's connections."""

from __future__ import annotations

import contextlib
import http.client
import socket
import time
from collections.abc import Callable
from typing import Any, TypeVar

from .._core.signals import _is_from_signal_handler
from .endpoint import _PROBE_AFTER, _PROBE_TIMEOUT, _Endpoint
from .http_messages import _encode_probe, _ResponseParser
from .responses import _Head
from .retry import _TRANSPORT_ERRORS

_Transferred = TypeVar("_Transferred", int, bytes)

# The limit for each read. A stream buffers no more than this for its caller.
_READ_BYTES = 65_536


class _SocketConnection:
    """Carries one request at a time. Each `timeout` limits the hub's silence.

    A timeout cannot tell a frozen hub from a long wait or a slow request. So with `can_fail_over`, reads and writes are
    cut into short waits with a probe between them, and a failed probe ends the request.
    """

    def __init__(self, endpoint: _Endpoint, timeout: float, *, can_fail_over: bool) -> None:
        self.endpoint = endpoint
        self.sock = _open_socket(endpoint, timeout)
        self._can_fail_over = can_fail_over
        self._parse_error: http.client.HTTPException | None = None

    def send(self, request: bytes, timeout: float) -> None:
        if not self._can_fail_over:
            self._set_timeout(timeout)
            self.sock.sendall(request)
            return
        rest = memoryview(request)
        while rest:
            rest = rest[self._transfer_with_probes(self.sock.send, rest, timeout):]

    def receive(self, response: _ResponseParser, timeout: float) -> None:
        """Waits for more bytes or for the end of the connection.

        Invalid bytes make the next call raise, so that a stream's caller first gets the valid bytes before them.
        """
        if self._parse_error is not None:
            raise self._parse_error
        if self._can_fail_over:
            data = self._transfer_with_probes(self.sock.recv, _READ_BYTES, timeout)
        else:
            self._set_timeout(timeout)
            data = self.sock.recv(_READ_BYTES)
        if not data:
            response.feed_end()
            return
        try:
            response.feed(data)
        except http.client.HTTPException as error:
            self._parse_error = error

    def receive_head(self, response: _ResponseParser, timeout: float) -> _Head:
        while response.head is None:
            self.receive(response, timeout)
        return response.head

    def receive_all(self, response: _ResponseParser, timeout: float) -> tuple[_Head, bytes]:
        head = self.receive_head(response, timeout)
        while not response.is_complete:
            self.receive(response, timeout)
        return head, response.take_body()

    def close(self) -> None:
        self.sock.close()

    def _set_timeout(self, seconds: float) -> None:
        # Setting it is a system call, and getting it is not.
        if self.sock.gettimeout() != seconds:
            self.sock.settimeout(seconds)

    def _transfer_with_probes(
        self, transfer: Callable[[Any], _Transferred], argument: object, timeout: float
    ) -> _Transferred:
        deadline = time.monotonic() + timeout
        remaining = timeout
        while True:
            self._set_timeout(max(0.001, min(_PROBE_AFTER, remaining)))
            try:
                return transfer(argument)
            except TimeoutError as error:
                if _is_from_signal_handler(error) or time.monotonic() >= deadline:
                    raise
            if not _probe(self.endpoint):
                raise ConnectionAbortedError("the hub stopped responding, or is not ready")
            remaining = deadline - time.monotonic()


def _open_socket(endpoint: _Endpoint, timeout: float) -> socket.socket:
    """Connects with http.client, so that the program's TLS settings for the standard library (PEP 476) apply."""
    kind = http.client.HTTPSConnection if endpoint.scheme == "https" else http.client.HTTPConnection
    opener = kind(endpoint.host, endpoint.port, timeout=timeout)
    try:
        opener.connect()
    except BaseException:
        opener.close()
        raise
    sock: socket.socket = opener.sock
    return sock


def _probe(endpoint: _Endpoint) -> bool:
    """Whether a hub reports in time that it is ready."""
    if endpoint.was_just_ready:
        return True
    try:
        with contextlib.closing(_SocketConnection(endpoint, _PROBE_TIMEOUT, can_fail_over=False)) as connection:
            connection.send(_encode_probe(endpoint), _PROBE_TIMEOUT)
            return endpoint.record_probe(connection.receive_head(_ResponseParser(), _PROBE_TIMEOUT).status)
    except _TRANSPORT_ERRORS as error:
        if _is_from_signal_handler(error):
            raise
        return False
