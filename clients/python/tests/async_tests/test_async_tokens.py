"""A coroutine function as the token. test_shared.py runs the other tests of token functions."""

import asyncio
import contextlib

import pytest
from moaiflow import AsyncHub, Hub
from real_hub import RealHub


def test_a_coroutine_function_runs_on_the_loop_of_its_requests() -> None:
    loops = []
    issued = []

    async def issue() -> str:
        loops.append(asyncio.get_running_loop())
        issued.append(await asyncio.to_thread(admin.create_token, "admin"))
        return issued[-1]["token"]

    async def main() -> None:
        async with await AsyncHub.open(hub.data, token=issue) as client:
            await client.revoke_token(issued[0]["id"])
            assert await asyncio.gather(*(client.swarms() for _ in range(5))) == [["default"]] * 5
        assert loops == [asyncio.get_running_loop()] * 2

    with contextlib.closing(RealHub()) as hub, hub.admin() as admin:
        asyncio.run(main())
        with pytest.raises(TypeError, match="use AsyncHub"):
            Hub(hub.url, token=issue).swarms()
