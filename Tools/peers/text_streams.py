"""Opens copies of one text in MoaiFlow or pycrdt, each with its own client, and streams tokens from one to the rest."""

import asyncio
import contextlib
import time
import uuid
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

import pycrdt
from moaiflow import AsyncHub
from pycrdt_server import SOCKET_OPTIONS, SocketChannel
from websockets.asyncio.client import connect

WATCHERS = 5
POLL_INTERVAL = 0.001
# Both systems start with this text, which tells a watcher that it is connected.
GREETING = "> "


@dataclass(frozen=True)
class TextStream:
    append: Callable[[str], None]
    watchers: list[Callable[[], str]]

    async def time_tokens(self, count: int, pause: float) -> float:
        """Returns the seconds from the first token until all watchers have the whole text, which is one line."""
        tokens = [f"word{number % 100} " for number in range(count)]
        started = time.perf_counter()
        for token in tokens:
            self.append(token)
            await asyncio.sleep(pause)
        await self.wait_for(GREETING + "".join(tokens))
        return time.perf_counter() - started

    async def wait_for(self, text: str) -> None:
        for read in self.watchers:
            while read() != text:
                await asyncio.sleep(POLL_INTERVAL)


@contextlib.asynccontextmanager
async def hub_stream(port: int) -> AsyncIterator[TextStream]:
    def append(token: str) -> None:
        with copies[0].edit() as draft:
            draft.value["text"] += token

    def watcher(copy: Any) -> Callable[[], str]:
        return lambda: str(copy.value["text"])

    key = uuid.uuid4().hex[:8]
    copies: list[Any] = []
    async with contextlib.AsyncExitStack() as stack:
        for number in range(1 + WATCHERS):
            hub = await stack.enter_async_context(AsyncHub(f"http://127.0.0.1:{port}"))
            state = hub.swarm().join(f"agent{number}").state
            if number == 0:
                await state.merge(key, {"text": GREETING})
            copies.append(await stack.enter_async_context(await state.copy(key)))
        yield TextStream(append, [watcher(copy) for copy in copies[1:]])


@contextlib.asynccontextmanager
async def pycrdt_stream(port: int) -> AsyncIterator[TextStream]:
    def append(token: str) -> None:
        texts[0].insert(len(texts[0]), token)

    url = f"ws://127.0.0.1:{port}/{uuid.uuid4().hex[:8]}"
    texts: list[Any] = []
    async with contextlib.AsyncExitStack() as stack:
        for number in range(1 + WATCHERS):
            copy = pycrdt.Doc()
            texts.append(copy.get("text", type=pycrdt.Text))
            if number == 0:
                append(GREETING)
            connection = await stack.enter_async_context(connect(url, proxy=None, **SOCKET_OPTIONS))
            await stack.enter_async_context(pycrdt.Provider(copy, SocketChannel(connection)))
        stream = TextStream(append, [text.__str__ for text in texts[1:]])
        await stream.wait_for(GREETING)
        yield stream
