"""Sends single HTTP requests with blocking sockets. Each thread of each process has its own connection."""

from __future__ import annotations

import contextlib
import functools
import os
import select
import socket
import threading

from .._http.endpoint import _Endpoint, _is_idle_too_long
from .._http.http_messages import _encode_request, _ResponseParser
from .._core.models import _clocks
from .._http.responses import _Head
from .._http.retry import _AttemptFailed
from .._http.socket_connection import _SocketConnection
from .._http.waits import _EXIT_TIMEOUT, _Waits


class _Transport:
    """The connections of one client. With `can_fail_over`, a silent hub is probed, so that a frozen one is noticed."""

    def __init__(self, *, can_fail_over: bool) -> None:
        self._can_fail_over = can_fail_over
        self._local = threading.local()

    @property
    def staleness(self) -> float | None:
        return getattr(self._local, "staleness", None)

    def note_staleness(self, seconds: float | None) -> None:
        self._local.staleness = seconds

    def request(
        self, endpoint: _Endpoint, method: str, path: str, data: bytes | None, headers: dict[str, str], *,
        timeout: float, connect_timeout: float, waits: _Waits | None, reuse: bool,
    ) -> tuple[_Head, bytes]:
        """Sends a request and reads the response. `timeout` limits the hub's silence, and `waits` can interrupt it."""
        request = _encode_request(endpoint, method, path, headers, data)
        if not reuse:
            self.close()
        connection = self._take_idle(endpoint) or self._connect(endpoint, connect_timeout)
        is_reusable = False
        try:
            try:
                connection.send(request, timeout)
                is_sent = True
            except (BrokenPipeError, ConnectionResetError):
                # A server that rejects a large body may close before it has all of it. Its response says why.
                if data is None:
                    raise
                is_sent = False
            response = _ResponseParser()
            with waits.on_end(functools.partial(_half_close, connection.sock)) if waits else contextlib.nullcontext():
                result = connection.receive_all(response, timeout)
            is_reusable = is_sent and response.allows_reuse and not (waits and waits.is_ended)
            return result
        finally:
            # Any exception can leave part of a response unread, which the next request would take for its own.
            if is_reusable:
                # A signal handler may have made a request in the meantime, and left its connection here.
                self.close()
                self._local.process, self._local.idle_since = os.getpid(), _clocks()
                self._local.connection = connection
            else:
                connection.close()

    def open(
        self, endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], *, timeout: float,
        connect_timeout: float, waits: _Waits,
    ) -> _Download:
        """Sends a request on a new connection, and returns when the response's headers have arrived."""
        request = _encode_request(endpoint, method, path, headers, None)
        connection = self._connect(endpoint, connect_timeout)
        with contextlib.ExitStack() as resources:
            resources.callback(connection.close)
            resources.enter_context(waits.on_end(functools.partial(_shut_down, connection.sock, socket.SHUT_RDWR)))
            connection.send(request, timeout)
            response = _ResponseParser()
            head = connection.receive_head(response, timeout)
            return _Download(head, response, connection, resources.pop_all())

    def discard_idle(self) -> None:
        """Makes this thread's next request use a new connection."""
        self.close()

    def close(self) -> None:
        """Closes this thread's connection."""
        connection = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is not None:
            connection.close()

    def _connect(self, endpoint: _Endpoint, timeout: float) -> _SocketConnection:
        try:
            return _SocketConnection(endpoint, timeout, can_fail_over=self._can_fail_over)
        except OSError as error:
            raise _AttemptFailed.to_connect(error) from error

    def _take_idle(self, endpoint: _Endpoint) -> _SocketConnection | None:
        """Returns this thread's connection if it can be reused."""
        connection: _SocketConnection | None = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is None:
            return None
        # A connection that was inherited by a fork belongs to the parent. Closing it here does not affect the parent.
        is_own = self._local.process == os.getpid() and connection.endpoint is endpoint
        if is_own and not _is_idle_too_long(self._local.idle_since) and _is_quiet(connection.sock):
            return connection
        connection.close()
        return None


class _Download:
    """A response whose body is read as it arrives."""

    def __init__(
        self, head: _Head, response: _ResponseParser, connection: _SocketConnection, resources: contextlib.ExitStack
    ) -> None:
        self.head = head
        self._response = response
        self._connection = connection
        self._resources = resources

    def read(self, timeout: float) -> bytes:
        """Returns the next chunk, or no bytes at the end."""
        while not (self._response.body or self._response.is_complete):
            self._connection.receive(self._response, timeout)
        return self._response.take_body()

    def close(self) -> None:
        self._resources.close()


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
