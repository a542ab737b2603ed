"""A stored copy at the end of its event loop. test_shared.py runs the other tests of stores."""

import asyncio
import contextlib

import support  # noqa: F401

# isort: split
from moaiflow import AsyncHub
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
