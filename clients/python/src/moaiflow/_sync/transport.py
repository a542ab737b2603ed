"""Sends single HTTP requests with http.client. Each thread of each process has its own connection."""

from __future__ import annotations

import contextlib
import functools
import http.client
import io
import math
import os
import select
import socket
import threading
import time
from collections.abc import Callable
from typing import IO, Any

from .._endpoint import _MAX_IDLE, _PROBE_AFTER, _PROBE_TIMEOUT, _Endpoint
from .._models import _clocks
from .._release import _IDENTITY_HEADERS
from .._responses import _Head
from .._retry import _TRANSPORT_ERRORS, _AttemptFailed
from .._signals import _is_from_signal_handler
from .._waits import _EXIT_TIMEOUT, _Waits


class _Transport:
    """The connections of one client. With `can_fail_over`, a silent hub is probed, so that a frozen one is noticed."""

    def __init__(self, *, can_fail_over: bool) -> None:
        self._can_fail_over = can_fail_over
        self._local = threading.local()

    @property
    def staleness(self) -> float | None:
        return getattr(self._local, "staleness", None)

    @staleness.setter
    def staleness(self, seconds: float | None) -> None:
        self._local.staleness = seconds

    def request(
        self, endpoint: _Endpoint, method: str, path: str, data: bytes | None, headers: dict[str, str], *,
        timeout: float, connect_timeout: float, waits: _Waits | None, reuse: bool,
    ) -> tuple[_Head, bytes]:
        """Sends a request and reads the response. `timeout` limits the hub's silence, and `waits` can interrupt it."""
        if not reuse:
            self.close()
        connection = self._take_idle(endpoint, timeout) or self._connect(endpoint, timeout, connect_timeout)
        is_reusable = False
        try:
            try:
                connection.request(method, endpoint.prefix + path, data, headers)
                is_sent = True
            except (BrokenPipeError, ConnectionResetError):
                # A server that rejects a large body may close before it has all of it. Its response says why.
                if data is None:
                    raise
                is_sent = False
            with waits.on_end(functools.partial(_half_close, connection.sock)) if waits else contextlib.nullcontext():
                response = connection.getresponse()
                body = response.read()
            is_reusable = is_sent and not response.will_close and not (waits and waits.is_ended)
            return _Head(response.status, response.getheader), body
        finally:
            # Any exception can leave part of a response unread, which the next request would take for its own.
            if is_reusable:
                # A signal handler may have made a request in the meantime, and left its connection here.
                self.close()
                self._local.process, self._local.idle_since = os.getpid(), _clocks()
                self._local.endpoint, self._local.connection = endpoint, connection
            else:
                connection.close()

    def open(
        self, endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], *, timeout: float,
        connect_timeout: float, waits: _Waits,
    ) -> _Download:
        """Sends a request on a new connection, and returns when the response's headers have arrived."""
        connection = self._connect(endpoint, timeout, connect_timeout)
        # The connection drops its reference to the socket if the response is its last.
        sock = connection.sock
        with contextlib.ExitStack() as resources:
            resources.callback(connection.close)
            resources.enter_context(waits.on_end(functools.partial(_shut_down, sock, socket.SHUT_RDWR)))
            connection.request(method, endpoint.prefix + path, headers=headers)
            response = resources.enter_context(connection.getresponse())
            return _Download(response, sock, resources.pop_all())

    def discard_idle(self) -> None:
        """Makes this thread's next request use a new connection."""
        self.close()

    def close(self) -> None:
        """Closes this thread's connection."""
        connection = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is not None:
            connection.close()

    def _connect(self, endpoint: _Endpoint, timeout: float, connect_timeout: float) -> http.client.HTTPConnection:
        connection = _new_connection(endpoint, connect_timeout)
        connection.response_class = _FinalResponse
        try:
            connection.connect()
            connection.sock.settimeout(timeout)
            if self._can_fail_over:
                _Watchdog(connection.sock, functools.partial(_probe, endpoint)).attach(connection)
        except OSError as error:
            connection.close()
            raise _AttemptFailed.to_connect(error) from error
        return connection

    def _take_idle(self, endpoint: _Endpoint, timeout: float) -> http.client.HTTPConnection | None:
        """Returns this thread's connection if it can be reused."""
        connection: http.client.HTTPConnection | None = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is None:
            return None
        # A connection that was inherited by a fork belongs to the parent. Closing it here does not affect the parent.
        is_own = self._local.process == os.getpid() and self._local.endpoint is endpoint
        idle = max(now - then for now, then in zip(_clocks(), self._local.idle_since, strict=True))
        if is_own and connection.sock is not None and idle < _MAX_IDLE and _is_quiet(connection.sock):
            connection.sock.settimeout(timeout)
            return connection
        connection.close()
        return None


class _Download:
    """A response whose body is read as it arrives."""

    def __init__(self, response: http.client.HTTPResponse, sock: socket.socket, resources: contextlib.ExitStack):
        self.head = _Head(response.status, response.getheader)
        self._response = response
        self._sock = sock
        self._resources = resources

    def read(self, timeout: float) -> bytes:
        """Returns the next chunk, or no bytes at the end."""
        if not self._response.isclosed() and self._sock.gettimeout() != timeout:
            self._sock.settimeout(timeout)
        chunk = self._response.read1(65_536)
        if not chunk and self._response.length:
            raise http.client.IncompleteRead(b"", self._response.length)
        return chunk

    def close(self) -> None:
        self._resources.close()


class _FinalResponse(http.client.HTTPResponse):
    """Skips interim responses, such as a proxy's 103 Early Hints (RFC 9110, section 15.2). The base skips only 100."""

    def _read_status(self) -> tuple[str, int, str]:
        while True:
            version, status, reason = super()._read_status()  # type: ignore[misc]
            if not 101 < status < 200:
                return version, status, reason
            http.client.parse_headers(self.fp)


class _Watchdog:
    """Ends the wait for a hub that is frozen or not ready, so that the client can fail over.

    A timeout cannot tell such a hub from a long wait or a slow request. So reads and writes are cut into short waits,
    with a probe between them. The socket's own timeout still limits the total silence.
    """

    def __init__(self, sock: socket.socket, is_ready: Callable[[], bool]) -> None:
        self._sock = sock
        self._is_ready = is_ready

    def attach(self, connection: http.client.HTTPConnection) -> None:
        def respond(sock: socket.socket, *arguments: Any, **options: Any) -> _FinalResponse:
            response = _FinalResponse(sock, *arguments, **options)
            response.fp = io.BufferedReader(_WatchedReader(response.fp, self))
            return response

        connection.response_class = respond  # type: ignore[assignment]
        connection.send = self.send  # type: ignore[assignment,method-assign]

    def send(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self._watch(functools.partial(self._sock.send, rest)):]

    def receive(self, buffer: Any) -> int:
        return self._watch(functools.partial(self._sock.recv_into, buffer))

    def _watch(self, transfer: Callable[[], int]) -> int:
        timeout = self._sock.gettimeout()
        deadline = time.monotonic() + (math.inf if timeout is None else timeout)
        try:
            while True:
                self._sock.settimeout(max(0.001, min(_PROBE_AFTER, deadline - time.monotonic())))
                try:
                    return transfer()
                except TimeoutError as error:
                    if _is_from_signal_handler(error) or time.monotonic() >= deadline:
                        raise
                if not self._is_ready():
                    raise ConnectionAbortedError("the hub stopped responding, or is not ready")
        finally:
            with contextlib.suppress(OSError):
                self._sock.settimeout(timeout)


class _WatchedReader(io.RawIOBase):
    """Reads a response through a watchdog. It owns the response's original file, which keeps the socket open."""

    def __init__(self, file: IO[bytes], watchdog: _Watchdog) -> None:
        self._file = file
        self._watchdog = watchdog

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._watchdog.receive(buffer)

    def close(self) -> None:
        self._file.close()
        super().close()


def _new_connection(endpoint: _Endpoint, timeout: float) -> http.client.HTTPConnection:
    kind = http.client.HTTPSConnection if endpoint.scheme == "https" else http.client.HTTPConnection
    return kind(endpoint.host, endpoint.port, timeout=timeout)


def _probe(endpoint: _Endpoint) -> bool:
    """Whether a hub reports in time that it is ready."""
    if endpoint.was_just_ready:
        return True
    with contextlib.closing(_new_connection(endpoint, _PROBE_TIMEOUT)) as connection:
        try:
            connection.request("GET", endpoint.prefix + "/readyz", headers=_IDENTITY_HEADERS)
            return endpoint.record_probe(connection.getresponse().status)
        except _TRANSPORT_ERRORS as error:
            if _is_from_signal_handler(error):
                raise
            return False


def _half_close(sock: socket.socket) -> None:
    """Makes the hub end a wait and respond with its outcome. Shuts the socket down if no response arrives in time."""
    _shut_down(sock, socket.SHUT_WR)
    timer = threading.Timer(_EXIT_TIMEOUT, _shut_down, [sock, socket.SHUT_RDWR])
    timer.daemon = True
    timer.start()


def _shut_down(sock: socket.socket, how: int) -> None:
    """Shuts a socket down below any TLS layer. Only the thread that uses the socket may close it."""
    with contextlib.suppress(OSError):  # The connection has already ended.
        socket.socket.shutdown(sock, how)


def _is_quiet(sock: socket.socket) -> bool:
    """Whether an idle connection has received nothing: neither a close nor a stray response."""
    if sock.fileno() < 0 or getattr(sock, "pending", int)():
        return False
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(sock, select.POLLIN)
        return not poll.poll(0)
    return not select.select([sock], [], [], 0)[0]
