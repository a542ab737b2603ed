"""Stored copies in an event loop. test_shared.py runs the other tests of stores."""

import asyncio
import contextlib

import pytest
from moaiflow import AsyncHub, StoreError
from offline import offline_url
from real_hub import RealHub


def test_the_end_of_asyncio_run_saves_an_offline_copy_and_flushes_a_connected_one(tmp_path) -> None:
    async def append(url: str, text: str) -> None:
        copy = await AsyncHub(url).swarm().join("ann").state.copy("doc", store=tmp_path)
        if url == hub.url:
            await copy.flush()
        copy.append_text("/text", text)

    with contextlib.closing(RealHub()) as hub, hub.client as client, offline_url() as offline:
        asyncio.run(append(offline, "a"))
        asyncio.run(append(hub.url, "b"))
        assert client.swarm().state.value("doc") == {"text": "ab"}


def test_a_store_opens_again_while_its_close_is_only_scheduled(tmp_path) -> None:
    async def main(url: str) -> None:
        async with AsyncHub(url) as hub:
            state = hub.swarm().join("ann").state

            async def edit_and_close(text: str) -> None:
                async with await state.copy("doc", store=tmp_path) as copy:
                    copy.append_text("/text", text)

            await asyncio.gather(edit_and_close("a"), edit_and_close("a"))
            first = await state.copy("doc", store=tmp_path)
            first.append_text("/text", "b")
            second, _ = await asyncio.gather(state.copy("doc", store=tmp_path), first.close())
            assert second.value == {"text": "aab"}

    with offline_url() as offline:
        asyncio.run(main(offline))


def test_cancelling_send_stored_frees_the_store_and_keeps_its_edits(tmp_path) -> None:
    async def main(url: str) -> None:
        async with AsyncHub(url) as hub:
            state = hub.swarm().join("ann").state
            async with await state.copy("doc", store=tmp_path) as copy:
                copy.append_text("/text", "kept")
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(state.send_stored(tmp_path), 0.5)
            with pytest.raises(StoreError, match="unsent edits remain"):
                await state.clear_stores(tmp_path)

    with offline_url() as offline:
        asyncio.run(main(offline))
