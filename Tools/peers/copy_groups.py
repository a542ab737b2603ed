"""Opens copies of one document in MoaiFlow or pycrdt, each with its own client, and times an edit's way to all."""

import asyncio
import contextlib
import itertools
import time
import uuid
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

import pycrdt
from moaiflow import AsyncHub
from pycrdt_server import SOCKET_OPTIONS, SocketChannel
from websockets.asyncio.client import connect

# With its name, quotes and separators.
FIELD_BYTES = 100
EDITED_FIELD = "field00001"
TIMEOUT_SECONDS = 30


@dataclass(frozen=True)
class Document:
    kilobytes: int
    is_nested: bool = False

    def build(self, make_map: Callable[[dict[str, str]], Any]) -> dict[str, Any]:
        count = self.kilobytes * 1_000 // FIELD_BYTES
        fields = {f"field{number:05}": f"{number:05}".ljust(FIELD_BYTES - 16, "x") for number in range(count)}
        return {"items": make_map(fields)} if self.is_nested else fields

    def fields(self, root: Any) -> Any:
        return root["items"] if self.is_nested else root


class CopyGroup:
    """The first copy writes one field, and the others read it."""

    def __init__(self, write: Callable[[str], None]) -> None:
        self._write = write
        self._numbers = itertools.count()
        self._readers: list[Callable[[], object]] = []
        self._behind: set[int] = set()
        self._text = ""
        self._arrived = asyncio.Event()
        self._arrived_at = 0.0

    def add_reader(self, read: Callable[[], object]) -> Callable[[], None]:
        """Returns a function to call after each change of the reader's copy."""
        number = len(self._readers)
        self._readers.append(read)

        def check() -> None:
            if number in self._behind and read() == self._text:
                self._behind.remove(number)
                if not self._behind:
                    self._arrived_at = time.perf_counter()
                    self._arrived.set()

        return check

    async def time_edit(self) -> float:
        """Returns the seconds from the start of an edit until all other copies show it."""
        self._text, self._behind = f"edit {next(self._numbers)}", set(range(len(self._readers)))
        self._arrived.clear()
        started = time.perf_counter()
        self._write(self._text)
        await asyncio.wait_for(self._arrived.wait(), TIMEOUT_SECONDS)
        return self._arrived_at - started


@contextlib.asynccontextmanager
async def hub_copies(port: int, count: int, document: Document) -> AsyncIterator[CopyGroup]:
    def write(text: str) -> None:
        with copies[0].edit() as draft:
            document.fields(draft.value)[EDITED_FIELD] = text

    def watch(copy: Any) -> None:
        check = group.add_reader(lambda: document.fields(copy.value)[EDITED_FIELD])
        copy.on_change(lambda _: check())

    group, key = CopyGroup(write), uuid.uuid4().hex[:8]
    copies: list[Any] = []
    async with contextlib.AsyncExitStack() as stack:
        for number in range(count):
            hub = await stack.enter_async_context(AsyncHub(f"http://127.0.0.1:{port}"))
            copy = await hub.swarm().join(f"agent{number}").state.copy(key)
            copies.append(await stack.enter_async_context(copy))
            if number == 0:
                with copies[0].edit() as draft:
                    draft.value = document.build(dict)
                await copy.flush()
            else:
                watch(copies[-1])
        yield group


@contextlib.asynccontextmanager
async def pycrdt_copies(port: int, count: int, document: Document) -> AsyncIterator[CopyGroup]:
    def write(text: str) -> None:
        document.fields(roots[0])[EDITED_FIELD] = text

    async def watch(root: Any) -> None:
        """Returns once the copy has the document."""
        check, changed = group.add_reader(lambda: document.fields(root)[EDITED_FIELD]), asyncio.Event()

        def on_change(_: object) -> None:
            changed.set()
            check()

        root.observe_deep(on_change)
        if len(root) == 0:
            await asyncio.wait_for(changed.wait(), TIMEOUT_SECONDS)

    group = CopyGroup(write)
    url = f"ws://127.0.0.1:{port}/{uuid.uuid4().hex[:8]}"
    roots: list[Any] = []
    async with contextlib.AsyncExitStack() as stack:
        for number in range(count):
            copy = pycrdt.Doc()
            root = copy.get("root", type=pycrdt.Map)
            if number == 0:
                root.update(document.build(pycrdt.Map))
            connection = await stack.enter_async_context(connect(url, proxy=None, **SOCKET_OPTIONS))
            await stack.enter_async_context(pycrdt.Provider(copy, SocketChannel(connection)))
            roots.append(root)
            if number > 0:
                await watch(root)
        yield group
