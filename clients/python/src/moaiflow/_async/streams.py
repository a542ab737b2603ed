"""Reads long responses: event streams that resume after a failure, and backups."""

from __future__ import annotations

import contextlib
import functools
import http.client
import math
import os
import re
import time
from collections.abc import AsyncGenerator
from typing import IO, TYPE_CHECKING, Any

from .._core.encoding import _query_string
from .._core.errors import HubError, _is_transient, _log
from .._core.models import _Event
from .._http.responses import _EventParser
from .._http.retry import _TRANSPORT_ERRORS, _AttemptFailed, _Backoff
from .._http.waits import _Waits
from .client import _PAGE_SIZE, _AsyncClient

if TYPE_CHECKING:
    from .transport import _AsyncDownload

# Seconds that a stream may be silent. The hub sends a keep-alive every 15 s.
_MAX_STREAM_SILENCE = 45.0
# Seconds that the hub may take to make a backup. It sends nothing until the copy is complete.
_BACKUP_TIMEOUT = 600.0


class _AsyncStreamingClient(_AsyncClient):
    """A client that can also read streams."""

    async def _events(
        self, route: str, query: dict[str, Any], *, resumes: bool, since: str | None = None,
        waits: _Waits | None = None,
    ) -> AsyncGenerator[_Event, None]:
        """Yields the events of a stream, and reconnects after failures. If `resumes`, it continues after the last id.

        A stream that never opens fails after `patience`. Once it has been open, it waits without a limit for its hub,
        and for a valid token from a function. If another server responds, or a hub that lags behind, it waits for
        `patience`.

        Missed changes that span several events are fetched as pages instead. Each page has a position to resume from,
        whereas a stream that broke between two such events would repeat the first.
        """
        waits = waits or self._runtime.waits
        last_id = since
        path = route + _query_string(query)
        was_open = is_down = was_permanent = is_paging = False
        backoff = _Backoff(self.patience)
        while True:
            waits.check()
            opened_at = math.inf
            endpoint = self._endpoint
            try:
                if is_paging:
                    page_query = query | {"limit": _PAGE_SIZE} | ({} if last_id is None else {"since": last_id})
                    page = await self._attempt(
                        endpoint, "GET", route + _query_string(page_query), None, {}, timeout=self.timeout,
                        has="changes")
                    is_down, is_paging, backoff = False, page["more"], _Backoff(self.patience)
                    last_id = page["next"] if is_paging else page["cursor"]
                    yield "snapshot" if page["snapshot"] else "change", page.get("cursor"), page
                    continue
                headers = {"Accept": "text/event-stream"}
                if last_id is not None and resumes:
                    headers["Last-Event-ID"] = last_id
                download = await self._download(
                    endpoint, "GET", path, "text/event-stream", headers, self.timeout, waits)
                process, opened_at = os.getpid(), time.monotonic()
                was_open, is_down = True, False
                with contextlib.closing(_AsyncBodyReader(download, max(self.timeout, _MAX_STREAM_SILENCE))) as reader:
                    # After a fork, the parent keeps this connection and the child opens its own.
                    while os.getpid() == process:
                        name, event_id, data = await reader.next_event()
                        # Many events may be buffered, and the caller may be slow to process them.
                        waits.check()
                        if name == "end":
                            if _is_last_event(data, endpoint.url + route, can_renew=bool(self._tokens.function)):
                                return
                            break
                        backoff = _Backoff(self.patience)
                        is_paging = name in ("change", "snapshot") and event_id is None
                        if is_paging:
                            break
                        last_id = event_id or last_id
                        if self._consistency.positions:
                            self._consistency.record(path, event_id)
                        yield name, event_id, data
                if not is_paging:
                    await self._back_off(backoff, waits)
            except _AttemptFailed as failure:
                waits.check()
                if self._is_permanent(failure) and not was_open:
                    raise self._final_error("GET", endpoint, path, failure) from failure.error
                if not is_down:
                    is_down = True
                    _log.warning("%s is unreachable (%s); retrying", endpoint.url, failure)
                # A stream that stayed open this long was healthy, even if it had no events.
                if time.monotonic() - opened_at > self.patience or failure.is_permanent != was_permanent:
                    backoff = _Backoff(self.patience)
                was_permanent = failure.is_permanent
                is_endless = was_open and not failure.is_permanent
                if not await self._fail_over(endpoint, failure, backoff, waits, is_endless=is_endless):
                    raise self._final_error("GET", endpoint, path, failure) from failure.error
            except HubError as error:
                if was_open and error.code == "unknown_swarm":
                    return
                if was_open and (error.code == "future_revision" or error.field == "/since"):
                    # This hub has not yet caught up with the previous one.
                    if not was_permanent:
                        backoff, was_permanent = _Backoff(self.patience), True
                    if await self._back_off(backoff, waits):
                        continue
                if not (was_open and _is_transient(error)):
                    raise
                if not is_down:
                    is_down = True
                    _log.warning("%s; retrying", error)
                await self._back_off(backoff, waits, is_endless=True)

    async def _download_backup(self, file: IO[bytes]) -> int:
        """Writes a complete backup to `file`, and returns its size."""
        path, timeout = "/v1/backup", max(self.timeout, _BACKUP_TIMEOUT)
        backoff = _Backoff(self.patience)
        while True:
            self._runtime.waits.check()
            endpoint = self._endpoint
            try:
                download = await self._download(endpoint, "POST", path, "application/vnd.sqlite3", {}, timeout)
                with contextlib.closing(_AsyncBodyReader(download, timeout)) as reader:
                    while (chunk := await reader.next_chunk()) is not None:
                        file.write(chunk)
                return await self._runtime.run_blocking(functools.partial(_finish_backup, file))
            except _AttemptFailed as failure:
                self._runtime.waits.check()
                is_final = self._is_permanent(failure)
                if is_final or not await self._fail_over(endpoint, failure, backoff, self._runtime.waits):
                    raise self._final_error("POST", endpoint, path, failure) from failure.error
                file.seek(0)
                file.truncate()


class _AsyncBodyReader:
    """Reads a body as decompressed chunks or as events. Raises _AttemptFailed if the connection breaks."""

    def __init__(self, download: _AsyncDownload, timeout: float) -> None:
        self._download = download
        self._timeout = timeout
        self._decompress = download.head.decompressor()
        self._parser = _EventParser()
        self._parsed = self._parser.feed(b"")

    async def next_chunk(self) -> bytes | None:
        """Returns None at the end of the body."""
        try:
            chunk = await self._download.read(self._timeout)
            return self._decompress(chunk) if chunk else None
        except _TRANSPORT_ERRORS as error:
            raise _AttemptFailed(error) from error

    async def next_event(self) -> _Event:
        while (event := next(self._parsed, None)) is None:
            chunk = await self.next_chunk()
            if chunk is None:
                raise _AttemptFailed(http.client.HTTPException("the stream ended unexpectedly"))
            self._parsed = self._parser.feed(chunk)
        return event

    def close(self) -> None:
        self._download.close()


def _is_last_event(end: dict[str, Any], url: str, *, can_renew: bool) -> bool:
    """Whether an `end` event means that the client must not reconnect."""
    # A revoked session may have been replaced by a newer one, which a reconnect would replace in turn. Other streams
    # reconnect, so that the hub reports what is wrong with the token.
    is_final = end.get("replaced") or not can_renew
    if end.get("reason") == "revoked" and is_final and re.search(r"/agents/[^/]+/events$", url):
        cause = "" if end.get("replaced") else "its token was revoked or has expired, or "
        _log.warning("%s has ended: %sanother session replaced it", url, cause)
        return True
    return end.get("reason") == "deleted"


def _finish_backup(file: IO[bytes]) -> int:
    """Syncs a backup to disk, and checks its size against its header (SQLite's file format, section 1.3)."""
    file.flush()
    os.fsync(file.fileno())
    size = file.seek(0, os.SEEK_END)
    file.seek(0)
    header = file.read(100)
    page_size = int.from_bytes(header[16:18], "big")
    pages = int.from_bytes(header[28:32], "big")
    if header[:16] != b"SQLite format 3\0" or size != pages * (65_536 if page_size == 1 else page_size):
        raise _AttemptFailed(http.client.HTTPException(f"the backup is truncated after {size} bytes"))
    return size
