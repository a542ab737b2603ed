"""Opens, reuses and probes the async client's connections."""

from __future__ import annotations

import asyncio
import collections
import functools
import http.client
import ssl
import sys
from collections.abc import AsyncGenerator
from typing import Any, cast

from .._core.models import _clocks
from .alarm import _Alarm
from .endpoint import _PROBE_TIMEOUT, _Endpoint, _is_idle_too_long
from .http_messages import _encode_probe, _ResponseParser
from .retry import _TRANSPORT_ERRORS

# The limit for concurrent requests that do not wait, so that a large `gather` does not run out of file descriptors.
# Long polls and streams are not counted, so they cannot starve other calls.
_MAX_ACTIVE_REQUESTS = 100
# A stream stops reading when its caller is this many bytes behind.
_MAX_UNREAD_BYTES = 1 << 20
# The limit for each read, as in asyncio. With 64 KiB, a response of 1 MB takes 15% more CPU time.
_BUFFER_BYTES = 256 << 10
# Seconds after which a host's next address is tried too (RFC 8305).
_NEXT_ADDRESS_DELAY = 0.25
# In these versions, asyncio fails to try several addresses at once if tasks start eagerly (python/cpython#124309).
_RACES_NEED_LAZY_TASKS = sys.version_info < (3, 12, 8) or sys.version_info[:3] == (3, 13, 0)


class _Connection(asyncio.BufferedProtocol):
    """Carries one request at a time."""

    transport: asyncio.Transport

    def __init__(self, pool: _Pool, endpoint: _Endpoint) -> None:
        self.endpoint = endpoint
        self.alarm = _Alarm(pool.loop)
        self._pool = pool
        self._response: _ResponseParser | None = None
        self._error: Exception | None = None
        self._waiter: asyncio.Future[None] | None = None
        self._is_stream = self._is_paused = False

    @property
    def has_ended(self) -> bool:
        return self._error is not None

    @property
    def is_waiting(self) -> bool:
        """Whether a result of `receive` is pending."""
        return self._waiter is not None and not self._waiter.done()

    def send(self, request: bytes, *, is_stream: bool = False) -> _ResponseParser:
        self._is_stream = is_stream
        if not self.transport.is_closing():
            self.transport.write(request)
        # The hub is already at work while this parser is made.
        self._response = _ResponseParser()
        return self._response

    def receive(self) -> asyncio.Future[None]:
        """Waits for more bytes or for the end of the connection. Raises if it has already ended."""
        if self._error is not None:
            raise self._error
        if self._is_paused:
            self._is_paused = False
            self.transport.resume_reading()
        self._waiter = self._pool.loop.create_future()
        return self._waiter

    def abort(self, reason: Exception) -> None:
        """A plain close would keep the socket open until a frozen hub has read the rest of the request."""
        if self._error is None:
            self._error = reason
            self.transport.abort()
            self._wake()

    def release(self, *, may_reuse: bool) -> None:
        is_clean = self._response is not None and self._response.allows_reuse and self._error is None
        self._response = None
        self.alarm.clear()
        if may_reuse and is_clean and not self.transport.is_closing() and not self.transport.get_write_buffer_size():
            self._pool.idle[self.endpoint][self] = _clocks()
        else:
            self.abort(ConnectionAbortedError("the connection is closed"))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self._pool.connections.add(self)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._pool.buffer

    def buffer_updated(self, nbytes: int) -> None:
        data = bytes(self._pool.buffer[:nbytes])
        if self._response is None or self._response.is_complete:
            self.abort(http.client.BadStatusLine(data[:200].decode("latin-1")))
            return
        try:
            self._response.feed(data)
        except http.client.HTTPException as error:
            self.abort(error)
            return
        if self._is_stream and len(self._response.body) > _MAX_UNREAD_BYTES:
            self._is_paused = True
            self.transport.pause_reading()
        self._wake()

    def connection_lost(self, error: Exception | None) -> None:
        # Otherwise Python 3.10 warns of an unclosed TLS transport.
        if not self.transport.is_closing():
            self.transport.close()
        self.alarm.close()
        self._pool.connections.discard(self)
        self._pool.idle[self.endpoint].pop(self, None)
        error = self._error or error
        try:
            if error is None and self._response is not None and self._response.head is not None:
                self._response.feed_end()
        except _TRANSPORT_ERRORS as truncation:
            error = truncation
        self._error = error or ConnectionResetError("the connection closed before the response arrived")
        self._wake()

    def _wake(self) -> None:
        waiter, self._waiter = self._waiter, None
        if waiter is not None and not waiter.cancelled():
            waiter.set_result(None)


class _Pool:
    """A client's connections in one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop, can_fail_over: bool) -> None:
        self.loop = loop
        self.can_fail_over = can_fail_over
        # All connections read into this buffer, and copy from it at once. asyncio would allocate 256 KiB for each read.
        self.buffer = memoryview(bytearray(_BUFFER_BYTES))
        self.slots = asyncio.Semaphore(_MAX_ACTIVE_REQUESTS)
        self.unresponsive_at: dict[_Endpoint, float] = {}
        self.connections: set[_Connection] = set()
        # When each connection became idle. The most recent is last.
        self.idle: dict[_Endpoint, dict[_Connection, tuple[float, float]]] = collections.defaultdict(dict)
        self._probes: dict[_Endpoint, asyncio.Task[bool]] = {}
        self._is_closed = False

    async def lifetime(self) -> AsyncGenerator[None, None]:
        """Closes the pool when the generator is closed, which asyncio does at shutdown if the program has not."""
        try:
            yield
        finally:
            self._is_closed = True
            for probe in self._probes.values():
                probe.cancel()
            for connection in list(self.connections):
                connection.abort(ConnectionAbortedError("the client was closed"))
            # The loop closes the sockets in its next iteration.
            await asyncio.sleep(0)

    def take_idle(self, endpoint: _Endpoint) -> _Connection | None:
        while idle := self.idle[endpoint]:
            connection, since = idle.popitem()
            if not _is_idle_too_long(since) and not connection.transport.is_closing():
                return connection
            connection.release(may_reuse=False)
        return None

    async def connect(self, endpoint: _Endpoint, timeout: float) -> _Connection:
        options: dict[str, Any] = {"ssl": self._tls} if endpoint.scheme == "https" else {}
        can_race = not (_RACES_NEED_LAZY_TASKS and self.loop.get_task_factory())
        if can_race and isinstance(self.loop, asyncio.BaseEventLoop):  # uvloop lacks this option.
            options["happy_eyeballs_delay"] = _NEXT_ADDRESS_DELAY
        opening = self.loop.create_task(
            self.loop.create_connection(lambda: _Connection(self, endpoint), endpoint.host, endpoint.port, **options))
        try:
            # Before Python 3.12, `wait_for` can swallow the caller's cancellation.
            await asyncio.wait([opening], timeout=timeout)
            if not opening.done():
                self.unresponsive_at[endpoint] = self.loop.time()
                raise TimeoutError("timed out")
            if self._is_closed:
                raise ConnectionAbortedError("the client was closed")
        except (OSError, asyncio.CancelledError):
            if not opening.cancel() and not opening.cancelled() and opening.exception() is None:
                opening.result()[1].release(may_reuse=False)
            raise
        return opening.result()[1]

    def probe(self, endpoint: _Endpoint) -> asyncio.Task[bool]:
        """Checks whether a hub reports in time that it is ready. Concurrent callers share one request."""
        if endpoint not in self._probes or self._probes[endpoint].done():
            self._probes[endpoint] = self.loop.create_task(self._is_ready(endpoint))
        return self._probes[endpoint]

    @functools.cached_property
    def _tls(self) -> ssl.SSLContext:
        return ssl.create_default_context()

    async def _is_ready(self, endpoint: _Endpoint) -> bool:
        try:
            connection = await self.connect(endpoint, _PROBE_TIMEOUT)
        except OSError:
            return False
        timer = self.loop.call_later(_PROBE_TIMEOUT, connection.abort, TimeoutError("timed out"))
        try:
            response = connection.send(_encode_probe(endpoint))
            while response.head is None:
                await connection.receive()
            return endpoint.record_probe(response.head.status)
        except _TRANSPORT_ERRORS:
            return False
        finally:
            timer.cancel()
            connection.release(may_reuse=False)
