"""Runs one definition of storage logic on either a `Member` or an `AsyncMember`.

The logic is written as generators that yield calls and receive their results. A `Runner` performs the calls.
"""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar, cast

from moaiflow import Member, Merged, Reading

from .._http.consistency import _reading_latest

if TYPE_CHECKING:
    from moaiflow import AsyncMember

    from ..types import BatchOutcome

T = TypeVar("T")

PAGE_SIZE = 1_000

Event = threading.Event | asyncio.Event


@dataclass(frozen=True, slots=True)
class Entry:
    """A key as a listing returns it."""

    key: str
    value: Any
    revision: int
    timestamp: str

    @classmethod
    def from_json(cls, item: dict[str, Any]) -> Entry:
        return cls(item["state_key"], item.get("value"), item["revision"], item["timestamp"])


@dataclass(frozen=True)
class Page:
    entries: list[Entry]
    # The key after which the listing continues, or None at its end.
    next: str | None
    cursor: str


@dataclass(frozen=True)
class _Request:
    # Takes a `State` or an `AsyncState`.
    send: Callable[[Any], Any]
    # If the call returns an iterator, this selects the items to collect.
    keep: Callable[[Any], bool] | None = None


@dataclass(frozen=True)
class _Local:
    """A step without a request, in its form for threads and its form for an event loop."""

    blocking: Callable[[], Any]
    asynchronous: Callable[[], Awaitable[Any]]


_Step = _Request | _Local
Steps = Generator[_Step, Any, T]


def read(key: str) -> Steps[Reading | None]:
    reading: Reading | None = yield _Request(lambda state: state.read(key))
    return reading


def keys(prefix: str, keep: Callable[[str], bool] = lambda key: True) -> Steps[list[str]]:
    """Lists keys in byte order. A long listing takes several requests, so it is not a snapshot."""
    found: list[str] = yield _Request(lambda state: state.keys(prefix), keep)
    return found


def page(prefix: str, after: str | None = None, limit: int = PAGE_SIZE, *, values: bool = True) -> Steps[Page]:
    query = {"prefix": prefix, "after": after, "limit": min(limit, PAGE_SIZE), "include": "value" if values else None}
    response = yield _Request(lambda state: state._swarm._call("GET", "/state", query=query, has="keys"))
    return Page(list(map(Entry.from_json, response["keys"])), response["next"], response["cursor"])


def scan(
    prefix: str, after: str | None = None, until: str | None = None, expected: int = PAGE_SIZE, *, values: bool = True
) -> Steps[Page]:
    """Joins growing pages until they reach the key `until`. The result has the cursor of the first page."""
    first = yield from page(prefix, after, expected, values=values)
    entries = first.entries
    last = first
    while last.next is not None and (until is None or last.next < until):
        last = yield from page(prefix, last.next, 4 * len(entries), values=values)
        entries += last.entries
    return Page(entries, last.next, first.cursor)


def changes(prefix: str, since: str) -> Steps[Page | None]:
    """Lists the keys that changed since a cursor, or returns None if they need more than one page.

    A deleted key has the value None.
    """
    query = {"prefix": prefix, "since": since, "limit": PAGE_SIZE, "as": "value"}
    response = yield _Request(lambda state: state._swarm._call("GET", "/changes", query=query, has="changes"))
    if response["more"] or response["snapshot"]:
        return None
    return Page(list(map(Entry.from_json, response["changes"])), None, response["cursor"])


def write(writes: list[dict[str, Any]]) -> Steps[BatchOutcome]:
    """Applies the writes atomically."""
    outcome: BatchOutcome = yield _Request(lambda state: state.batch(writes))
    return outcome


def write_document(write: dict[str, Any]) -> Steps[Merged]:
    """Applies one document write by its own route, which takes a larger request than a batch."""
    outcome: Merged = yield _Request(lambda state: state._write_document(write["state_key"], write, None, None))
    return outcome


def value_limit() -> Steps[int]:
    """Returns the most bytes that one value of the swarm can have."""
    status = yield _Request(lambda state: state._swarm._call("GET", "", has="limits"))
    return int(status["limits"]["value_bytes"])


def pause(seconds: float) -> Steps[None]:
    yield _Local(lambda: time.sleep(seconds), lambda: asyncio.sleep(seconds))


async def _async_event_type() -> type[Event]:
    return asyncio.Event


_EVENT_TYPE = _Local(lambda: threading.Event, _async_event_type)


def event_type() -> Steps[type[Event]]:
    """Returns the kind of event that these steps can wait for."""
    found: type[Event] = yield _EVENT_TYPE
    return found


def wait(event: Event, seconds: float | None = None) -> Steps[None]:
    """Waits until the event is set or the time has passed."""

    async def wait_in_loop() -> None:
        waiting = cast("asyncio.Event", event).wait()
        if seconds is None:
            await waiting
            return
        # Before Python 3.12, `wait_for` loses a cancellation that arrives together with the event.
        task = asyncio.ensure_future(waiting)
        try:
            await asyncio.wait([task], timeout=seconds)
        finally:
            task.cancel()

    yield _Local(lambda: cast("threading.Event", event).wait(seconds), wait_in_loop)


def linger(event: Event, seconds: float) -> Steps[None]:
    """Waits briefly for the event: up to `seconds` in a thread, or one turn of an event loop."""
    if not event.is_set():
        yield _Local(lambda: cast("threading.Event", event).wait(seconds), lambda: asyncio.sleep(0))


class Runner:
    """Performs steps from blocking or async code, with either kind of member.

    In a cluster, its reads are linearizable, because a process continues the work that another has just stored.
    """

    def __init__(self, member: Member | AsyncMember) -> None:
        self._state = member.state
        self._is_blocking = isinstance(member, Member)
        # The loop that an `AsyncMember` was last used on.
        self._loop = running_loop()

    def run(self, steps: Steps[T]) -> T:
        if self._is_blocking:
            return self._run_blocking(steps)
        # LangGraph runs the synchronous nodes of an async graph in threads, where they can call blocking methods.
        if self._loop is None or not self._loop.is_running() or self._loop is running_loop():
            raise RuntimeError(
                "a blocking method was called with an AsyncMember; use the async methods, such as 'ainvoke' and "
                "'aget_state', or pass a Member from 'Hub' instead")
        return asyncio.run_coroutine_threadsafe(self._run_async(steps), self._loop).result()

    async def arun(self, steps: Steps[T]) -> T:
        if self._is_blocking:
            return await asyncio.to_thread(self._run_blocking, steps)
        self._loop = asyncio.get_running_loop()
        return await self._run_async(steps)

    def _run_blocking(self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = step.blocking() if isinstance(step, _Local) else self._send_blocking(step)
                except Exception as error:  # noqa: BLE001, the steps handle or raise it
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            value: T = end.value
            return value
        finally:
            steps.close()

    async def _run_async(self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = await (step.asynchronous() if isinstance(step, _Local) else self._send_async(step))
                except Exception as error:  # noqa: BLE001, the steps handle or raise it
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            value: T = end.value
            return value
        finally:
            # After a cancellation, this runs the `finally` blocks of the steps.
            steps.close()

    def _send_blocking(self, step: _Request) -> Any:
        with _reading_latest():
            if step.keep is None:
                return step.send(self._state)
            items: Iterator[Any] = step.send(self._state)
            return [item for item in items if step.keep(item)]

    async def _send_async(self, step: _Request) -> Any:
        with _reading_latest():
            if step.keep is None:
                return await step.send(self._state)
            items: AsyncIterator[Any] = step.send(self._state)
            return [item async for item in items if step.keep(item)]


def running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
