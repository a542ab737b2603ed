"""Sends single HTTP requests with aiohttp. This module is imported only when an `AsyncHub` is created."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import http.client
import io
import math
import socket
import ssl
import weakref
from collections.abc import AsyncGenerator, Awaitable
from typing import Any, TypeVar

from .._endpoint import _MAX_IDLE, _PROBE_AFTER, _PROBE_TIMEOUT, _Endpoint
from .._responses import _Head
from .._retry import _AttemptFailed
from .._waits import _EXIT_TIMEOUT, _Waits

try:
    import aiohttp
    import yarl
except ImportError as _error:
    raise ImportError("AsyncHub needs aiohttp; install it with: pip install 'moaiflow[async]'") from _error

_T = TypeVar("_T")

# The limit for concurrent requests that do not wait, so that a large `gather` does not run out of file descriptors.
# Long polls and streams are not counted, so they cannot starve other calls.
_MAX_ACTIVE_REQUESTS = 100
_MAX_SINGLE_WRITE = 1 << 20

_current_exchange: contextvars.ContextVar[_Exchange | None] = contextvars.ContextVar("exchange", default=None)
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

    @staleness.setter
    def staleness(self, seconds: float | None) -> None:
        if seconds != self.staleness:
            _staleness.set(None if seconds is None else (weakref.ref(self), seconds))

    async def request(
        self, endpoint: _Endpoint, method: str, path: str, data: bytes | None, headers: dict[str, str], *,
        timeout: float, connect_timeout: float, waits: _Waits | None, reuse: bool,
    ) -> tuple[_Head, bytes]:
        """Sends a request and reads the response. `timeout` limits the hub's silence, and `waits` can interrupt it."""
        pool = await self._pool()
        queued_at = pool.loop.time()
        async with contextlib.nullcontext() if waits else pool.slots:
            if pool.unresponsive_at.get(endpoint, -math.inf) > queued_at:
                # Otherwise each group of queued requests would wait for its own timeout before it fails over.
                raise _AttemptFailed.to_connect(ConnectionAbortedError("the hub stopped responding"))
            with contextlib.closing(_Exchange(pool, endpoint, waits, is_stream=False)) as exchange:
                await exchange.send(method, path, data, headers, timeout, connect_timeout, reuse=reuse)
                chunks = []
                while chunk := await exchange.read(timeout):
                    chunks.append(chunk)
                return exchange.head, b"".join(chunks)

    async def open(
        self, endpoint: _Endpoint, method: str, path: str, headers: dict[str, str], *, timeout: float,
        connect_timeout: float, waits: _Waits,
    ) -> _AsyncDownload:
        """Sends a request on a new connection, and returns when the response's headers have arrived."""
        exchange = _Exchange(await self._pool(), endpoint, waits, is_stream=True)
        try:
            await exchange.send(method, path, None, headers, timeout, connect_timeout, reuse=False)
        except BaseException:
            exchange.close()
            raise
        return exchange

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


class _Pool:
    """A client's connections in one event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop, can_fail_over: bool) -> None:
        self.loop = loop
        self.can_fail_over = can_fail_over
        self.slots = asyncio.Semaphore(_MAX_ACTIVE_REQUESTS)
        self.unresponsive_at: dict[_Endpoint, float] = {}
        self._keep_alive = _session(_Connector(limit=0, keepalive_timeout=_MAX_IDLE))
        self._single_use = _session(_Connector(limit=0, force_close=True))
        self._probes: dict[_Endpoint, asyncio.Task[bool]] = {}

    async def lifetime(self) -> AsyncGenerator[None, None]:
        """Closes the pool when the generator is closed, which asyncio does at shutdown if the program has not."""
        try:
            yield
        finally:
            for probe in self._probes.values():
                probe.cancel()
            await self._keep_alive.close()
            await self._single_use.close()

    @functools.cached_property
    def _tls(self) -> ssl.SSLContext:
        return ssl.create_default_context()

    def request(
        self, endpoint: _Endpoint, method: str, path: str, *, reuse: bool, **options: Any
    ) -> Awaitable[aiohttp.ClientResponse]:
        session = self._keep_alive if reuse else self._single_use
        # Without `encoded`, yarl would normalize keys such as ".." and "%2F".
        url = yarl.URL(_origin(endpoint.scheme, endpoint.host, endpoint.port) + endpoint.prefix + path, encoded=True)
        tls = self._tls if endpoint.scheme == "https" else True
        return session.request(method, url, allow_redirects=False, ssl=tls, **options)

    def probe(self, endpoint: _Endpoint) -> asyncio.Task[bool]:
        """Checks whether a hub reports in time that it is ready. Concurrent callers share one request."""
        if endpoint not in self._probes or self._probes[endpoint].done():
            self._probes[endpoint] = self.loop.create_task(self._is_ready(endpoint))
        return self._probes[endpoint]

    async def _is_ready(self, endpoint: _Endpoint) -> bool:
        _current_exchange.set(None)
        if self._single_use.closed:
            return False
        timeout = aiohttp.ClientTimeout(connect=_PROBE_TIMEOUT, sock_read=_PROBE_TIMEOUT)
        try:
            response = await self.request(endpoint, "GET", "/readyz", reuse=False, timeout=timeout)
        except (aiohttp.ClientError, asyncio.TimeoutError, OSError):
            return False
        response.close()
        return endpoint.record_probe(response.status)


class _Connector(aiohttp.TCPConnector):
    """Tells the current exchange which connection it got."""

    async def connect(self, *arguments: Any, **options: Any) -> aiohttp.connector.Connection:
        exchange = _current_exchange.get()
        if exchange is not None and exchange.connection is not None:
            # aiohttp silently resends some requests. The client must see each attempt, which may have been applied.
            raise aiohttp.ClientConnectionError("the connection closed before the response arrived")
        connection = await super().connect(*arguments, **options)
        if exchange is not None:
            exchange.attach(connection)
        return connection


class _Exchange:
    """One request and its response. Aborts the connection if the hub is silent for too long or fails a probe."""

    head: _Head

    def __init__(self, pool: _Pool, endpoint: _Endpoint, waits: _Waits | None, *, is_stream: bool) -> None:
        self.connection: aiohttp.connector.Connection | None = None
        self._pool = pool
        self._endpoint = endpoint
        self._waits = waits
        self._is_stream = is_stream
        self._resources = contextlib.ExitStack()
        self._response: aiohttp.ClientResponse | None = None
        self._abort_reason: OSError | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timeout = self._deadline = math.inf
        self._unsent_bytes = 0

    async def send(
        self, method: str, path: str, data: bytes | None, headers: dict[str, str], timeout: float,
        connect_timeout: float, *, reuse: bool,
    ) -> None:
        self._timeout = timeout
        # aiohttp sends a file in chunks, and warns about large bodies that it has to send in one piece.
        body = io.BytesIO(data) if data is not None and len(data) > _MAX_SINGLE_WRITE else data
        token = _current_exchange.set(self)
        try:
            self._response = await self._guard(self._pool.request(
                self._endpoint, method, path, reuse=reuse, data=body, headers=headers,
                timeout=aiohttp.ClientTimeout(connect=connect_timeout)))
        finally:
            with contextlib.suppress(ValueError):  # The garbage collector closes coroutines in another context.
                _current_exchange.reset(token)
        self.head = _Head(self._response.status, self._response.headers.get)

    async def read(self, timeout: float) -> bytes:
        """Returns the next chunk, or no bytes at the end."""
        assert self._response is not None
        content = self._response.content
        if not content.is_eof():
            self._timeout = timeout
            self._start_timer()
        return await self._guard(content.readany())

    def close(self) -> None:
        """Closes the connection, unless the response is complete and aiohttp has returned it to the pool."""
        self._resources.close()
        if self._response is not None:
            self._response.close()

    def attach(self, connection: aiohttp.connector.Connection) -> None:
        self.connection = connection
        self._start_timer()
        if self._waits is not None:
            self._resources.enter_context(self._waits.on_end(self._interrupt_from_any_thread))

    async def _guard(self, operation: Awaitable[_T]) -> _T:
        """Stops the timer after an operation, and translates aiohttp's errors to those of the standard library."""
        try:
            return await operation
        except (aiohttp.ClientError, aiohttp.http.HttpProcessingError, asyncio.TimeoutError, OSError) as error:
            if self.connection is None:
                raise _AttemptFailed.to_connect(self._connect_error(error)) from error
            raise self._abort_reason or _response_error(error) from error
        except asyncio.CancelledError:
            # A plain close would keep the socket open until a frozen hub has read the rest of the request.
            self._abort(ConnectionAbortedError("the call was cancelled"))
            raise
        finally:
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None

    def _connect_error(self, error: Exception) -> Exception:
        if isinstance(error, asyncio.TimeoutError):
            self._pool.unresponsive_at[self._endpoint] = self._pool.loop.time()
            return TimeoutError("timed out")
        if isinstance(error, aiohttp.ClientConnectorCertificateError):
            return error.certificate_error
        return error.os_error if isinstance(error, aiohttp.ClientConnectorError) else error

    @property
    def _socket(self) -> asyncio.Transport | None:
        """None once the connection is closed, or back in the pool where another request may be using it."""
        return None if self.connection is None else self.connection.transport

    def _start_timer(self) -> None:
        self._deadline = self._pool.loop.time() + self._timeout
        self._schedule_check()

    def _schedule_check(self) -> None:
        interval = _PROBE_AFTER if self._pool.can_fail_over else self._timeout / 4
        self._timer = self._pool.loop.call_at(min(self._deadline, self._pool.loop.time() + interval), self._check)

    def _check(self) -> None:
        if self._socket is None:
            return
        now, unsent_bytes = self._pool.loop.time(), self._socket.get_write_buffer_size()
        if unsent_bytes < self._unsent_bytes:
            # A slow upload is making progress.
            self._deadline = now + self._timeout
        self._unsent_bytes = unsent_bytes
        if now >= self._deadline:
            self._give_up(TimeoutError("timed out"))
            return
        self._schedule_check()
        if self._pool.can_fail_over and not self._endpoint.was_just_ready:
            self._pool.probe(self._endpoint).add_done_callback(self._probe_finished)

    def _probe_finished(self, probe: asyncio.Task[bool]) -> None:
        if not probe.cancelled() and not probe.result() and self._timer is not None:
            self._give_up(ConnectionAbortedError("the hub stopped responding, or is not ready"))

    def _give_up(self, reason: OSError) -> None:
        self._pool.unresponsive_at[self._endpoint] = self._pool.loop.time()
        self._abort(reason)

    def _abort(self, reason: OSError) -> None:
        if self._socket is not None:
            self._abort_reason = reason
            self._socket.abort()

    def _interrupt_from_any_thread(self) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._pool.loop.call_soon_threadsafe(self._interrupt)

    def _interrupt(self) -> None:
        """Ends a stream at once. Half-closes a long poll, which makes the hub end it and respond with its outcome."""
        if self._socket is None or self.connection is None or self.connection.protocol is None:
            return
        self.connection.protocol.force_close()
        sock = self._socket.get_extra_info("socket")
        if sock is not None:
            # Unlike `write_eof`, this also works below TLS.
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_WR)
        delay = 0 if self._is_stream else _EXIT_TIMEOUT
        timer = self._pool.loop.call_later(delay, self._abort, ConnectionAbortedError("the wait was interrupted"))
        self._resources.callback(timer.cancel)


_AsyncDownload = _Exchange


def _session(connector: _Connector) -> aiohttp.ClientSession:
    return aiohttp.ClientSession(
        connector=connector, cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False,
        headers={"Accept-Encoding": "identity"}, skip_auto_headers=["Accept", "Content-Type"],
        max_line_size=65_536, max_field_size=65_536)


@functools.lru_cache(maxsize=64)
def _origin(scheme: str, host: str, port: int) -> str:
    return str(yarl.URL.build(scheme=scheme, host=host, port=port))


def _response_error(error: Exception) -> Exception:
    if isinstance(error, aiohttp.ClientResponseError):
        return http.client.BadStatusLine(error.message)
    if isinstance(error, (aiohttp.ClientPayloadError, aiohttp.http.HttpProcessingError)):
        return http.client.IncompleteRead(b"")
    if isinstance(error, aiohttp.ServerDisconnectedError):
        return ConnectionResetError("the connection closed before the response arrived")
    return ConnectionError(str(error) or type(error).__name__)
