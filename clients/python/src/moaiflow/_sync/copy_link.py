# Generated from _async/copy_link.py by Tools/generate-python. Do not edit.
"""The two background loops that serve all copies and collections of one client in one swarm.

One loop reads the event stream, and applies each update itself. The other sends the requests.
"""

from __future__ import annotations

import contextlib
import functools
import http.client
import secrets
import threading
import time
from collections.abc import Callable

from .._copies.copy_requests import _CopyRequest
from .._copies.copy_roster import _CopyRoster
from .._copies.copy_state import _MustReconnect
from .._copies.live_copy import _LiveCopy
from .._copies.live_view import _AnyView
from .._core.encoding import _query_string, _quote
from .._core.errors import HubError, Unreachable, WaitEnded, _is_transient, _log
from .._core.models import JSON
from .._http.endpoint import _PROBE_TIMEOUT, _Endpoint
from .._http.responses import _EventParser
from .._http.retry import _TRANSPORT_ERRORS, _AttemptFailed, _Backoff
from .._http.waits import _Waits
from .concurrency import _Inbox
from .streams import _BodyReader, _StreamingClient

_MIN_HEARTBEAT_MS = 100
_MAX_HEARTBEAT_MS = 60_000
_BUFFERED = (
    "the hub responds to other requests, but its event stream does not arrive; turn off response buffering in the "
    "proxy in front of it")


class _CopyLink:
    """Runs from its first copy until it has none. `lock` guards it and its copies, and is never held during I/O."""

    def __init__(self, client: _StreamingClient, swarm: str, lock: threading.RLock) -> None:
        self._client = client
        self._swarm = swarm
        self._swarm_path = f"/v1/swarms/{_quote(swarm)}"
        self._path = f"{self._swarm_path}/copies"
        self._lock = lock
        self._roster = _CopyRoster()
        # Independent of `end_waits`, after which a program must still be able to deliver its edits.
        self._waits = _Waits()
        # Ending this group ends the current stream.
        self._stream_waits = _Waits(self._waits)
        # When a stream breaks, the other connections may be dead too. These two end the busy and the idle ones.
        self._request_waits: _Waits | None = None
        self._has_suspect_connections = False
        self._stream_backoff = _Backoff(0)
        # The number of failed attempts since a stream was last ready.
        self._failures = 0
        # Whether the latest stream has had its `ready` event.
        self._was_ready = False
        self._inbox = _Inbox()
        self._is_idle = False
        self._request_backoff = _Backoff(0)
        self._retry_at = 0.0
        self._resources = contextlib.ExitStack()

    @property
    def has_stopped(self) -> bool:
        return self._waits.is_ended

    def start(self, at_shutdown: Callable[[], None]) -> None:
        """`at_shutdown` must close the copies. Both loops continue while it runs."""
        for name, step in (("stream", self._follow_stream), ("requests", self._send_next)):
            loop = functools.partial(self._repeat, step)
            self._resources.callback(self._client._runtime.background(f"moaiflow-copy-{name}", loop, at_shutdown))

    def add(self, copy: _AnyView) -> None:
        with self._lock:
            if self._roster.needs_new_stream(copy):
                self._stream_waits.end()
            self._roster.add(copy)
            self._send_now()

    def schedule(self, copy: _LiveCopy) -> None:
        with self._lock:
            self._roster.schedule(copy)
            self._wake_sender()

    def remove(self, copy: _AnyView) -> None:
        """Ends the copy, and tells the hub in the background."""
        with self._lock:
            self._roster.remove(copy)
            self._send_now()

    def stop_if_unused(self) -> None:
        with self._lock:
            if not self._roster.copies and not self.has_stopped:
                self._roster.release()
                self._waits.end()
                self._inbox.wake()
                self._resources.close()

    def _repeat(self, step: Callable[[], None]) -> None:
        while not self.has_stopped:
            try:
                step()
            except WaitEnded:
                pass
            except Exception as error:  # noqa: BLE001, because the copies' methods raise it
                with self._lock:
                    for copy in list(self._roster.copies.values()):
                        self._roster.remove(copy, error)
                    self.stop_if_unused()

    # The stream

    def _follow_stream(self) -> None:
        """Reads one stream until it ends, and then waits for the time of the next attempt."""
        client = self._client
        endpoint = client._endpoint
        self._was_ready = False
        try:
            self._read_stream(endpoint)
        except _AttemptFailed as failure:
            self._waits.check()
            if not self._stream_waits.is_ended:
                if self._is_buffered(endpoint, failure):
                    failure = _AttemptFailed(http.client.HTTPException(_BUFFERED))
                    error: Exception = Unreachable(f"GET {endpoint.url}{self._path}/events: {_BUFFERED}")
                else:
                    error = client._final_error("GET", endpoint, f"{self._path}/events", failure)
                self._report_failure(error, f"{endpoint.url}: {failure}", is_permanent=client._is_permanent(failure))
                client._fail_over(endpoint, failure, self._stream_backoff, self._waits, is_endless=True)
                return
        except HubError as error:
            if not _is_transient(error):
                raise
            self._report_failure(error, str(error), is_permanent=False)
        except _MustReconnect as reason:
            _log.warning("%s; reconnecting", reason)
        client._back_off(self._stream_backoff, self._waits, is_endless=True)

    def _is_buffered(self, endpoint: _Endpoint, failure: _AttemptFailed) -> bool:
        """Returns whether the stream timed out before its first event, although a plain request gets a response."""
        if self._was_ready or failure.had_no_effect or not isinstance(failure.error, TimeoutError):
            return False
        try:
            response = self._client._exchange(
                "GET", "/readyz", None, {}, endpoint, _PROBE_TIMEOUT, self._waits, reuse=False)
        except (_AttemptFailed, *_TRANSPORT_ERRORS):
            return False
        # A proxy that does not forward /readyz still responds.
        return response.head.status < 500

    def _read_stream(self, endpoint: _Endpoint) -> None:
        timeout = self._client.timeout
        stream = secrets.token_hex(8)
        heartbeat_ms = int(max(_MIN_HEARTBEAT_MS, min(timeout * 1000 / 3, _MAX_HEARTBEAT_MS)))
        path = f"{self._path}/events" + _query_string({"version": 2, "stream": stream, "heartbeat_ms": heartbeat_ms})
        self._stream_waits = _Waits(self._waits)
        download = self._client._download(
            endpoint, "GET", path, "text/event-stream", {"Accept": "text/event-stream"}, timeout,
            self._stream_waits)
        parser = _EventParser()
        is_cancelled = False
        try:
            with contextlib.closing(_BodyReader(download, timeout)) as reader:
                while (chunk := reader.next_chunk()) is not None:
                    with self._lock:
                        for name, _, event in parser.feed(chunk):
                            if name == "end":
                                self._check_end(event.get("reason"))
                                return
                            self._receive_event(stream, name, event)
                        # A large opening may still be arriving over a slow connection.
                        if not parser.is_within_line:
                            self._roster.check_openings(time.monotonic())
                        self._wake_sender()
            raise _AttemptFailed(http.client.HTTPException("the stream ended unexpectedly"))
        except BaseException as error:
            # The end of `asyncio.run` cancels this loop, which then starts again so that the copies can flush.
            is_cancelled = not isinstance(error, (Exception, WaitEnded))
            raise
        finally:
            with self._lock:
                self._roster.disconnect(is_restart=is_cancelled)
                if self._request_waits is not None:
                    self._request_waits.end()
                self._request_waits = None
                self._has_suspect_connections = True
                self._wake_sender()

    def _receive_event(self, stream: str, name: str, event: dict[str, JSON]) -> None:
        if name == "ready":
            self._was_ready = True
            self._failures = 0
            self._request_waits = _Waits(self._waits)
            self._roster.connect(stream)
            self._send_now()
        elif name in ("update", "sync", "rows", "refused") and not self._stream_waits.is_ended:
            if self._client._consistency.positions:
                self._client._consistency.record(self._path, event.get("cursor"))
            self._roster.receive_event(name, event, time.monotonic())
            if self._stream_backoff.has_started and self._roster.is_all_open:
                self._stream_backoff = _Backoff(0)

    def _check_end(self, reason: str | None) -> None:
        if reason == "deleted":
            raise HubError(404, {"code": "unknown_swarm", "detail": f"the swarm {self._swarm} was deleted"})
        if reason == "revoked" and self._client._tokens.function is None:
            detail = "the client's token was revoked or has expired; open the copy with a valid token"
            raise HubError(401, {"code": "unauthorized", "detail": detail})

    def _report_failure(self, error: Exception, summary: str, *, is_permanent: bool) -> None:
        """A copy that has been open or has a store waits for its hub without a limit. A new copy may give up."""
        self._failures += 1
        if self._failures == 1:
            _log.warning("the copies of the swarm %s cannot synchronize (%s); retrying", self._swarm, summary)
        with self._lock:
            self._roster.disconnect()
            self._roster.note_attempt(error)
            if is_permanent:
                self._roster.fail_openings(error)
                self._roster.report_outage(error)
                self.stop_if_unused()
            elif self._failures >= len(self._client._endpoints) + (self._client._folder is not None):
                # Every hub has been tried, and a folder's hub has had the chance to start again.
                self._roster.report_outage(error)

    # Requests

    def _wake_sender(self) -> None:
        if self._is_idle and self._roster.has_request:
            self._is_idle = False
            self._inbox.wake()

    def _send_now(self) -> None:
        """Ends the backoff of the requests."""
        self._retry_at = 0.0
        self._wake_sender()

    def _send_next(self) -> None:
        with self._lock:
            now = time.monotonic()
            delay = self._retry_at - now
            request = None if delay > 0 else self._roster.next_request(now)
            waits = self._request_waits or self._waits
            self._is_idle = request is None
            if request is None and delay <= 0:
                delay = min(self._roster.next_turn_at - now, 60.0)
            if self._roster.is_empty:
                self.stop_if_unused()
        if request is None:
            self._inbox.wait(delay)
            return
        try:
            can_continue = self._send(request, waits)
        except _MustReconnect as reason:
            _log.info("%s; reconnecting", reason)
            self._stream_waits.end()
            can_continue = False
        if can_continue:
            self._request_backoff = _Backoff(0)
        else:
            self._retry_at = time.monotonic() + (self._request_backoff.next_delay(is_endless=True) or 0.0)

    def _send(self, request: _CopyRequest, waits: _Waits) -> bool:
        """Returns whether the next request can follow without a backoff. Raises _MustReconnect."""
        if self._has_suspect_connections:
            self._has_suspect_connections = False
            self._client._runtime.transport.discard_idle()
        try:
            response = self._client._call(
                "POST", self._swarm_path + request.path, request.body, key=request.idempotency_key,
                has=request.has, patience=0, is_idempotent=True, waits=waits, is_interruptible=True)
        except (HubError, Unreachable) as error:
            if _is_transient(error) and not (self._request_backoff.has_started or self._failures or self.has_stopped):
                _log.warning("the copies of the swarm %s cannot synchronize (%s); retrying", self._swarm, error)
            with self._lock:
                return self._roster.receive_error(request, error, time.monotonic())
        with self._lock:
            return self._roster.receive_response(request, response, time.monotonic() + self._client.timeout)
