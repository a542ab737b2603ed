"""Collections in an event loop. test_shared.py runs their other tests."""

import asyncio
import contextlib

import pytest
from moaiflow import AsyncHub, HubError
from offline import offline_url
from real_hub import RealHub


@pytest.fixture(scope="module")
def url():
    with contextlib.closing(RealHub()) as hub:
        yield hub.url


def test_a_callback_can_be_a_coroutine_and_the_end_of_asyncio_run_saves_the_rows(url, tmp_path) -> None:
    async def follow() -> None:
        state = AsyncHub(url).swarm().join("ann").state
        rows = await state.collection("t/", store=tmp_path)
        changes = asyncio.Queue()
        rows.on_change(changes.put)
        await state.set("t/1", 1)
        assert (await asyncio.wait_for(changes.get(), 30)).rows == {"t/1": 1}

    async def read(offline: str) -> None:
        async with AsyncHub(offline) as hub, await hub.swarm().state.collection("t/", store=tmp_path) as rows:
            assert rows.rows == {"t/1": 1}

    asyncio.run(follow())
    with offline_url() as offline:
        asyncio.run(read(offline))


@pytest.mark.slow
def test_the_10001st_read_only_copy_is_refused(url) -> None:
    async def main() -> None:
        async with AsyncHub(url) as hub:
            state = hub.swarm().state
            copies = await asyncio.gather(*(state.copy(f"k{number}") for number in range(10_000)))
            with pytest.raises(HubError, match=r"422 invalid.*10,?000"):
                await state.copy("more")
            await copies[0].close()
            assert (await state.copy("more")).status.connected

    asyncio.run(main())
