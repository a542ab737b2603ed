"""Both clients name themselves, because some firewalls reject a request that has no User-Agent."""

import asyncio

import moaiflow
from impostor import answer, impostor, in_turn


def test_both_clients_send_their_version() -> None:
    async def ask(url: str) -> None:
        async with moaiflow.AsyncHub(url) as hub:
            await hub.swarms()

    with impostor(in_turn(answer(200, {"swarms": [], "next": None}))) as server, moaiflow.Hub(server.url) as hub:
        hub.swarms()
        asyncio.run(ask(server.url))
    assert [headers.get("User-Agent") for headers in server.headers] == [f"moaiflow-python/{moaiflow.__version__}"] * 2
