"""Sends requests with retries and failover."""

from __future__ import annotations

import contextlib
import functools
import math
import time
from collections.abc import AsyncGenerator
from typing import TYPE_CHECKING, Any

from .._core.encoding import _encode_json, _query_string
from .._core.errors import HubError, WaitEnded
from .._core.models import JSON, _ConsistencyLevel
from .._http.consistency import _Consistency
from .._http.endpoint import _PROBE_TIMEOUT, _default_endpoints, _Endpoint, _parse_endpoints
from .._http.folder import _FolderHub
from .._http.hub_version import (
    _VERSION_TIMEOUT,
    _is_not_understood,
    _is_older_than_client,
    _minor_version,
    _upgrade_error,
)
from .._http.responses import _Head, _Response
from .._http.retry import _TRANSPORT_ERRORS, _AttemptFailed, _Backoff
from .._http.token_source import _TokenSource
from .._http.waits import _LongPoll, _Waits
from .concurrency import _AsyncRuntime, _AsyncTokenFunction
from .credentials import _credential_from

if TYPE_CHECKING:
    from .transport import _AsyncDownload

_PAGE_SIZE = 1000
# The most bytes that are read of a response that was expected to be a stream, but is not.
_MAX_ERROR_BYTES = 1 << 20


class _AsyncClient:
    """The configuration of a client, and the request methods on which its API is built."""

    def __init__(
        self, url: str | None = None, *, token: str | _AsyncTokenFunction | None = None, timeout: float = 30.0,
        patience: float = 30.0, consistency: _ConsistencyLevel = "session",
    ) -> None:
        self._consistency = _Consistency(consistency)
        self._endpoints = _default_endpoints() if url is None else _parse_endpoints(url)
        # The hub that gets the next request.
        self._endpoint = self._endpoints[0]
        self._folder: _FolderHub | None = None
        self._tokens = _TokenSource(token)
        # Seconds that a hub may be silent, in addition to a request's `wait_ms`.
        self.timeout = timeout
        # Seconds for which a request is retried, counted from its first failure.
        self.patience = patience
        self._runtime = _AsyncRuntime(can_fail_over=len(self._endpoints) > 1)

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "_runtime"}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._runtime = _AsyncRuntime(can_fail_over=len(self._endpoints) > 1)

    async def _call(
        self, method: str, path: str, body: JSON = None, *, query: dict[str, Any] | None = None,
        key: str | None = None, timeout: float | None = None, patience: float | None = None, wait_ms: int = 0,
        waits: _Waits | None = None, is_read_only: bool = False, is_idempotent: bool = False,
        is_interruptible: bool = False, has: str | None = None, headers: dict[str, str] | None = None,
    ) -> JSON:
        """Sends a request, and retries it until the hub responds.

        `body` is a value, or bytes that are already encoded. `has` names a field that a hub's response contains.
        `wait_ms` is the time that the request asks the hub to wait, and `waits` is the group that can interrupt it.
        A request that does not wait is interrupted only if it `is_interruptible`.

        A POST is retried if it has an idempotency `key`, is read-only or is idempotent. Any other POST is retried only
        if it certainly had no effect, so it uses a new connection instead of an idle one that the hub may be about to
        close.

        A refused token is renewed once. Only a call that passes an infinite `patience` waits for a valid one.
        """
        route = path
        if query:
            path += _query_string(query)
        wait_end = time.monotonic() + wait_ms / 1000
        headers = dict(headers or {})
        data = None
        if body is not None:
            data = body if isinstance(body, bytes) else _encode_json(body)
            headers["Content-Type"] = "application/json"
        if key is not None:
            headers["Idempotency-Key"] = key
        is_idempotent = is_idempotent or is_read_only or key is not None or method != "POST"
        is_write = method != "GET" and not is_read_only
        waits = (waits or self._runtime.waits) if wait_ms or is_interruptible else None
        timeout = (timeout or self.timeout) + wait_ms / 1000
        outlasts_refusals = patience == math.inf
        patience = self.patience if patience is None else patience
        backoff: _Backoff | None = None
        may_be_applied = is_ambiguous = False
        while True:
            endpoint = self._endpoint
            try:
                return await self._attempt(
                    endpoint, method, path, data, headers, timeout=timeout, waits=waits, reuse=is_idempotent, has=has)
            except _AttemptFailed as failure:
                backoff = backoff or _Backoff(patience)
                may_be_applied = may_be_applied or not failure.had_no_effect
                is_ambiguous = is_ambiguous or (is_write and failure.is_ambiguous)
                is_final = self._is_permanent(failure) or not (is_idempotent or failure.had_no_effect)
                try:
                    if waits:
                        waits.check()
                    should_retry = not is_final and await self._fail_over(endpoint, failure, backoff, waits)
                except WaitEnded as ended:
                    ended._may_be_applied = may_be_applied
                    raise
                if not should_retry:
                    raise failure.final_error(
                        method, endpoint, path, patience=0.0 if is_final else patience, timeout=self.timeout,
                        is_ambiguous=is_ambiguous) from failure.error
            except HubError as error:
                if wait_ms and self._tokens.has_expired_in_wait(error):
                    wait_ms = max(0, round((wait_end - time.monotonic()) * 1000))
                    if isinstance(body, dict) and "wait_ms" in body:
                        data = _encode_json(body | {"wait_ms": wait_ms})
                    elif query and "wait_ms" in query:
                        path = route + _query_string(query | {"wait_ms": wait_ms})
                    continue
                backoff = backoff or _Backoff(patience)
                if outlasts_refusals and error._awaits_token and await self._back_off(backoff, waits):
                    continue
                error._was_retried = may_be_applied
                if is_ambiguous:
                    error._note_lost_response()
                raise

    async def _pages(
        self, path: str, name: str, query: dict[str, Any] | None = None, limit: int | None = None
    ) -> AsyncGenerator[JSON, None]:
        """Yields the items of a paginated list, which each page has in its field `name`."""
        query = dict(query or {})
        remaining = math.inf if limit is None else limit
        while remaining > 0:
            page = await self._call("GET", path, query=query | {"limit": int(min(remaining, _PAGE_SIZE))}, has=name)
            for item in page[name]:
                yield item
            remaining -= len(page[name])
            query["after"] = page["next"]
            if page["next"] is None:
                return

    def _long_poll(self, wait_ms: float) -> _LongPoll:
        return _LongPoll(wait_ms, self._runtime.waits)

    async def _back_off(self, backoff: _Backoff, waits: _Waits | None, *, is_endless: bool = False) -> bool:
        """Sleeps before another attempt at the same hub. Returns False if there is no time left."""
        delay = backoff.next_delay(is_endless=is_endless)
        return delay is not None and await self._runtime.sleep(delay, waits)

    async def _fail_over(
        self, failed: _Endpoint, failure: _AttemptFailed, backoff: _Backoff, waits: _Waits | None, *,
        is_endless: bool = False,
    ) -> bool:
        """Sleeps after a failed attempt and switches to the next hub. Returns False if there is no time left."""
        if self._folder is not None:
            return await self._reopen(self._folder, failed, failure, backoff, waits, is_endless=is_endless)
        attempt = backoff.next_attempt(self._endpoints, failed, failure.retry_after, is_endless=is_endless)
        if attempt is None or not await self._runtime.sleep(attempt[1], waits):
            return False
        # A concurrent call may have switched already.
        if self._endpoint is failed:
            self._endpoint = attempt[0]
        return True

    async def _reopen(
        self, folder: _FolderHub, failed: _Endpoint, failure: _AttemptFailed, backoff: _Backoff, waits: _Waits | None,
        *, is_endless: bool,
    ) -> bool:
        """Finds or starts the folder's hub after a failed attempt. Returns False if there is no time left."""
        # Even a client that never retries gets one attempt at a new hub.
        delay = backoff.next_delay(failure.retry_after or 0.0, is_endless=is_endless or not backoff.has_started)
        if delay is None or not await self._runtime.sleep(delay, waits):
            return False
        error = failure.error
        if not isinstance(error, HubError) or error.code in ("misdirected", "not_the_hub"):
            if credential := self._tokens.current:
                folder.token = credential.token
            await self._runtime.run_blocking(functools.partial(folder.refresh, failed, time.monotonic()))
        self._endpoint = folder.endpoint
        return True

    def _is_permanent(self, failure: _AttemptFailed) -> bool:
        """Another server at the address is a configuration error, unless a folder's hub has moved away from there."""
        return failure.is_permanent and self._folder is None

    def _final_error(self, method: str, endpoint: _Endpoint, path: str, failure: _AttemptFailed) -> Exception:
        return failure.final_error(
            method, endpoint, path, patience=self.patience, timeout=self.timeout, is_ambiguous=False)

    async def _attempt(
        self, endpoint: _Endpoint, method: str, path: str, data: bytes | None, headers: dict[str, str], *,
        timeout: float, has: str | None, waits: _Waits | None = None, reuse: bool = True,
    ) -> dict[str, JSON]:
        """Sends a request once. Raises HubError if the hub rejects it, and _AttemptFailed for any other failure."""
        try:
            for is_repeated in (False, True):
                credential = self._tokens.current or await _credential_from(
                    self._tokens, min(timeout, self.timeout), waits)
                response = await self._exchange(
                    method, path, data, headers | credential.headers, endpoint, timeout, waits, reuse)
                if response.head.status != 401 or is_repeated or not self._tokens.discard(credential):
                    break
        except _TRANSPORT_ERRORS as error:
            raise _AttemptFailed(error) from error
        try:
            return response.result(method, endpoint.url, path, has)
        except HubError as error:
            self._tokens.note_rejection(error)
            await self._check_version(endpoint, error, credential.headers)
            raise

    async def _exchange(
        self, method: str, path: str, data: bytes | None, headers: dict[str, str], endpoint: _Endpoint, timeout: float,
        waits: _Waits | None, reuse: bool,
    ) -> _Response:
        head, body = await self._runtime.transport.request(
            endpoint, method, path, data, headers | self._consistency.headers(method, path), timeout=timeout,
            connect_timeout=self._connect_timeout(timeout), waits=waits, reuse=reuse)
        response = _Response.decode(head, body)
        self._record(path, head)
        return response

    async def _download(
        self, endpoint: _Endpoint, method: str, path: str, content_type: str, headers: dict[str, str], timeout: float,
        waits: _Waits | None = None,
    ) -> _AsyncDownload:
        """Sends a request once, and returns a response of `content_type` that the caller must read and close."""
        waits = waits or self._runtime.waits
        headers = headers | self._consistency.headers(method, path)
        try:
            for is_repeated in (False, True):
                credential = await _credential_from(self._tokens, self.timeout, waits)
                download = await self._runtime.transport.open(
                    endpoint, method, path, headers | credential.headers, timeout=timeout,
                    connect_timeout=self._connect_timeout(timeout), waits=waits)
                if download.head.status != 401 or is_repeated or not self._tokens.discard(credential):
                    break
                download.close()
            head = download.head
            self._record(path, head)
            if head.status == 200 and head.content_type == content_type and head.is_decodable:
                return download
            body = b""
            with contextlib.closing(download):
                while len(body) < _MAX_ERROR_BYTES and (chunk := await download.read(timeout)):
                    body += chunk
            # Only the expected content type counts as success, so JSON is accepted only as an error.
            response = _Response.decode(head, body, expects_json=head.status >= 300)
        except _TRANSPORT_ERRORS as error:
            raise _AttemptFailed(error) from error
        failure = response.error(method, endpoint.url, path)
        self._tokens.note_rejection(failure)
        if isinstance(failure, HubError):
            await self._check_version(endpoint, failure, credential.headers)
        raise failure

    async def _check_version(self, endpoint: _Endpoint, error: HubError, headers: dict[str, str]) -> None:
        """Raises an error that names both versions, if the hub did not understand a request and is older."""
        if endpoint.is_current or not _is_not_understood(error):
            return
        try:
            version = await self._hub_version(endpoint, headers)
        except _AttemptFailed:
            return
        if version is not None:
            if _is_older_than_client(version):
                raise _upgrade_error(error, version) from error
            endpoint.is_current = True

    async def _hub_version(self, endpoint: _Endpoint, headers: dict[str, str]) -> str | None:
        """Returns None if the response has no version. `headers` has the token, which a proxy may require."""
        timeout = min(self.timeout, _VERSION_TIMEOUT)
        try:
            head, body = await self._runtime.transport.request(
                endpoint, "GET", "/healthz", None, headers | self._consistency.headers("GET", "/healthz"),
                timeout=timeout, connect_timeout=self._connect_timeout(timeout), waits=None, reuse=True)
            content = _Response.decode(head, body).content
        except _TRANSPORT_ERRORS as error:
            raise _AttemptFailed(error) from error
        version = content.get("version") if head.status == 200 and isinstance(content, dict) else None
        return version if _minor_version(version) else None

    def _connect_timeout(self, timeout: float) -> float:
        return min(timeout, self.timeout, _PROBE_TIMEOUT if len(self._endpoints) > 1 else math.inf)

    def _record(self, path: str, head: _Head) -> None:
        stale_ms = head.fields.get(b"moai-stale")
        self._runtime.transport.note_staleness(int(stale_ms) / 1000 if stale_ms and stale_ms.isdigit() else None)
        if cursor := head.fields.get(b"moai-cursor"):
            self._consistency.record(path, cursor.decode("latin-1"))
