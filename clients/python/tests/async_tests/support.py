"""Shared setup for the async client's tests."""

import asyncio
import time
import unittest

from moaiflow import AsyncHub
from real_hub import RealHub

# Seconds after which a test stops waiting for something that must happen.
DEADLINE = 60


async def until(condition) -> None:
    """Waits until `condition`, which may be async, is true."""
    deadline = time.monotonic() + DEADLINE
    while not (await result if asyncio.iscoroutine(result := condition()) else result):
        assert time.monotonic() < deadline, f"the condition did not hold within {DEADLINE} s"
        await asyncio.sleep(0.01)


async def soon(awaitable):
    return await asyncio.wait_for(awaitable, DEADLINE)


class AsyncHubTests(unittest.IsolatedAsyncioTestCase):
    hub_options = ()

    def setUp(self) -> None:
        self.hub = RealHub(*self.hub_options)
        self.addCleanup(self.hub.close)

    async def asyncSetUp(self) -> None:
        # Debug mode slows the loop down, and logs every pause of a busy machine.
        asyncio.get_running_loop().set_debug(False)
        self.url = f"http://127.0.0.1:{self.hub.port}"
        self.swarm = self.client(self.url).swarm()
        self.alice = self.swarm.join("alice")
        self.bob = self.swarm.join("bob")

    def client(self, url: str, **options) -> AsyncHub:
        client = AsyncHub(url, **options)
        self.addAsyncCleanup(client.close)
        return client

    async def waiting(self, count: int) -> None:
        """Waits until the hub holds exactly `count` waiting requests."""
        await until(lambda: self.hub.metric("moai_flow_waits") == count)

    async def states(self) -> list[tuple[str, int]]:
        """The state and the number of failed attempts of each task."""
        return [(task["state"], len(task["failures"])) async for task in self.swarm.tasks()]
