"""Sends single HTTP requests with asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import socket
import weakref
from collections.abc import AsyncGenerator

from .._http.connection_pool import _Connection, _Pool
from .._http.endpoint import _PROBE_AFTER, _Endpoint
from .._http.http_messages import _encode_request, _ResponseParser
from .._http.responses import _Head
from .._http.retry import _AttemptFailed
from .._http.waits import _EXIT_TIMEOUT, _Waits

# The transport that last received a stale response in this task, and the response's age.
_staleness: contextvars.ContextVar[tuple[weakref.ref[_AsyncTransport], float] | None] = contextvars.ContextVar(
    "staleness", default=None)


class _AsyncTransport:
    """The connections of one client. With `can_fail_over`, a silent hub is probed, so that a frozen one is noticed."""

    def __init__(self, *, can_fail_over: bool) -> None:
        self._can_fail_over = can_fail_over
        self._is_closed = False
        # Connections belong to an event loop, and a program may call `asyncio.run` more than once.
        self._pools: dict[asyncio.AbstractEventLoop, tuple[_Pool, AsyncGenerator[None, None]]] = {}

    @property
    def staleness(self) -> float | None:
        latest = _staleness.get()
        return latest[1] if latest is not None and latest[0]() is self else None

    def note_staleness(self, seconds: float | None) -> None:
        if seconds is not None:
            _staleness.set((weakref.ref(self), seconds))
        elif self.staleness is not None:
            _staleness.set(None)

    async def request(
        self, endpoint: _Endpoint, method: str, path: str, data: bytes | None, headers: dict[str, str], *,
        timeout: float, connect_timeout: float, waits: _Waits | None, reuse: bool,
    ) -> tuple[_Head, bytes]:
        """Sends a request and reads the response. `timeout` limits the hub's silence, and `waits` can interrupt it."""
        request = _encode_request(endpoint, method, path, headers, data)
        entry = self._pools.get(asyncio.get_running_loop())
        pool = entry[0] if entry and not self._is_closed else await self._pool()
        queued_at = pool.loop.time()
        if waits is None:
            await pool.slots.acquire()
        try:
            if endpoint in pool.unresponsive_at and pool.unresponsive_at[endpoint] > queued_at:
                # Otherwise each group of queued requests would wait for its own timeout before it fails over.
                raise _AttemptFailed.to_connect(ConnectionAbortedError("the hub stopped responding"))
            connection = (reuse and pool.take_idle(endpoint)) or await _connect(pool, endpoint, connect_timeout)
            exchange = _Exchange(pool, connection, may_reuse=reuse, is_stream=False)
            try:
                response = exchange.send(request, waits)
                while response.head is None or not response.is_complete:
                    await exchange.receive(timeout)
                return response.head, bytes(response.body)
            finally:
                exchange.close()
        finally:
            if waits is None:
                pool.slots.release()

    async def open(
        self, endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], *, timeout: float,
        connect_timeout: float, waits: _Waits,
    ) -> _AsyncDownload:
        """Sends a request on a new connection, and returns when the response's headers have arrived."""
        request = _encode_request(endpoint, method, path, headers, None)
        pool = await self._pool()
        exchange = _Exchange(pool, await _connect(pool, endpoint, connect_timeout), may_reuse=False, is_stream=True)
        try:
            response = exchange.send(request, waits)
            while response.head is None:
                await exchange.receive(timeout)
        except BaseException:
            exchange.close()
            raise
        return _AsyncDownload(response.head, response, exchange)

    async def discard_idle(self) -> None:
        """Makes this loop's next request use a new connection."""
        pool = await self._pool()
        for endpoint in list(pool.idle):
            while connection := pool.take_idle(endpoint):
                connection.release(may_reuse=False)

    async def close(self) -> None:
        """Closes the running loop's connections. Those of other loops close when their loops shut down."""
        self._is_closed = True
        if entry := self._pools.pop(asyncio.get_running_loop(), None):
            await entry[1].aclose()

    async def _pool(self) -> _Pool:
        if self._is_closed:
            raise RuntimeError("this AsyncHub is closed; create a new one")
        loop = asyncio.get_running_loop()
        if loop not in self._pools:
            for other in list(self._pools):
                if other.is_closed():
                    self._pools.pop(other, None)
            pool = _Pool(loop, self._can_fail_over)
            lifetime = pool.lifetime()
            self._pools[loop] = pool, lifetime
            await anext(lifetime)
        return self._pools[loop][0]


async def _connect(pool: _Pool, endpoint: _Endpoint, timeout: float) -> _Connection:
    try:
        return await pool.connect(endpoint, timeout)
    except OSError as error:
        raise _AttemptFailed.to_connect(error) from error


class _AsyncDownload:
    """A response whose body is read as it arrives."""

    def __init__(self, head: _Head, response: _ResponseParser, exchange: _Exchange) -> None:
        self.head = head
        self._response = response
        self._exchange = exchange

    async def read(self, timeout: float) -> bytes:
        """Returns the next chunk, or no bytes at the end."""
        while not (self._response.body or self._response.is_complete):
            await self._exchange.receive(timeout)
        return self._response.take_body()

    def close(self) -> None:
        self._exchange.close()


class _Exchange:
    """One request and its response. Aborts the connection if the hub is silent for too long or fails a probe."""

    def __init__(self, pool: _Pool, connection: _Connection, *, may_reuse: bool, is_stream: bool) -> None:
        # None after `close`, because another request may then be using the connection.
        self._connection: _Connection | None = connection
        self._may_reuse = may_reuse
        self._pool = pool
        self._endpoint = connection.endpoint
        self._is_stream = is_stream
        # Only an exchange that can be interrupted has any.
        self._resources: contextlib.ExitStack | None = None
        self._timeout = self._deadline = math.inf
        self._unsent_bytes = 0

    def send(self, request: bytes, waits: _Waits | None) -> _ResponseParser:
        assert self._connection is not None
        response = self._connection.send(request, is_stream=self._is_stream)
        if waits is not None:
            self._resources = contextlib.ExitStack()
            self._resources.enter_context(waits.on_end(self._interrupt_from_any_thread))
        return response

    def receive(self, timeout: float) -> asyncio.Future[None]:
        """Waits for more bytes or for the end of the connection. Raises if it has already ended."""
        if (connection := self._connection) is None:
            raise ConnectionAbortedError("the connection is closed")
        progress = connection.receive()
        now = self._pool.loop.time()
        self._timeout, self._deadline = timeout, now + timeout
        self._schedule_check(connection, now)
        return progress

    def close(self) -> None:
        """Returns the connection to the pool if the response is complete, and closes it otherwise."""
        if self._resources is not None:
            self._resources.close()
        # The garbage collector can close a request after its loop.
        if self._connection is not None and not self._pool.loop.is_closed():
            self._connection.release(may_reuse=self._may_reuse)
        self._connection = None

    @property
    def _socket(self) -> asyncio.Transport | None:
        connection = self._connection
        return None if connection is None or connection.has_ended else connection.transport

    def _schedule_check(self, connection: _Connection, now: float) -> None:
        interval = _PROBE_AFTER if self._pool.can_fail_over else self._timeout / 4
        connection.alarm.set(min(self._deadline, now + interval), self._check)

    def _check(self) -> None:
        # The time between two reads of a stream is not the hub's silence.
        if (connection := self._connection) is None or not connection.is_waiting:
            return
        now, unsent_bytes = self._pool.loop.time(), connection.transport.get_write_buffer_size()
        if unsent_bytes < self._unsent_bytes:
            # A slow upload is making progress.
            self._deadline = now + self._timeout
        self._unsent_bytes = unsent_bytes
        if now >= self._deadline:
            self._give_up(TimeoutError("timed out"))
            return
        self._schedule_check(connection, now)
        if self._pool.can_fail_over and not self._endpoint.was_just_ready:
            self._pool.probe(self._endpoint).add_done_callback(self._probe_finished)

    def _probe_finished(self, probe: asyncio.Task[bool]) -> None:
        is_waiting = self._connection is not None and self._connection.is_waiting
        if is_waiting and not probe.cancelled() and not probe.result():
            self._give_up(ConnectionAbortedError("the hub stopped responding, or is not ready"))

    def _give_up(self, reason: OSError) -> None:
        self._pool.unresponsive_at[self._endpoint] = self._pool.loop.time()
        self._abort(reason)

    def _abort(self, reason: OSError) -> None:
        if self._connection is not None:
            self._connection.abort(reason)

    def _interrupt_from_any_thread(self) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._pool.loop.call_soon_threadsafe(self._interrupt)

    def _interrupt(self) -> None:
        """Ends a stream at once. Half-closes a long poll, which makes the hub end it and respond with its outcome."""
        if self._socket is None or self._resources is None:
            return
        self._may_reuse = False
        sock = self._socket.get_extra_info("socket")
        if sock is not None:
            # Unlike `write_eof`, this also works below TLS. uvloop allows it only on a duplicate.
            with contextlib.suppress(OSError), sock.dup() as duplicate:
                duplicate.shutdown(socket.SHUT_WR)
        delay = 0 if self._is_stream else _EXIT_TIMEOUT
        timer = self._pool.loop.call_later(delay, self._abort, ConnectionAbortedError("the wait was interrupted"))
        self._resources.callback(timer.cancel)
