"""A handler that blocks the event loop costs no task an attempt."""

import asyncio
import unittest
from unittest import mock

import pytest
from moaiflow import Lease
from real_hub import eventually
from support import DEADLINE, AsyncHubTests, soon

pytestmark = pytest.mark.real_time

LEASE_MS = 6000


class BlockedLoopTests(AsyncHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.observer = self.hub.client.swarm()
        self.addCleanup(self.observer.hub.close)

    def block_until_renewed(self, *tasks: int) -> None:
        eventually(lambda: all(self.observer.task(task)["lease"] for task in tasks), DEADLINE)
        ends = {task: self.observer.task(task)["lease"]["expires_at"] for task in tasks}
        eventually(lambda: all(self.observer.task(task)["lease"]["expires_at"] > ends[task] for task in ends), DEADLINE)

    async def test_held_and_newly_granted_leases_are_renewed_and_the_log_names_the_call(self) -> None:
        unblocked = asyncio.Event()

        async def handle(task: Lease) -> None:
            if task.payload == "blocks":
                await self.waiting(1)
                self.observer.join("alice").add_task("granted to the waiting claim")
                unblocked.set()
                self.block_until_renewed(1, 2, 3)
            await unblocked.wait()

        await self.alice.add_plan([{"payload": "waits"}, {"payload": "blocks", "max_attempts": 1}])
        with self.assertLogs("moaiflow", "WARNING") as logged:
            await soon(self.bob.work(handle, concurrency=3, lease_ms=LEASE_MS, until_empty=True))
        self.assertEqual(await self.states(), [("completed", 0)] * 3)
        self.assertRegex("".join(logged.output), "(?s)event loop is blocked.*\n  File .*in handle\n")

    async def test_blocked_time_does_not_count_toward_the_time_limit(self) -> None:
        async def handle(task: Lease) -> None:
            if task.payload == "blocks":
                self.block_until_renewed(1)
                self.block_until_renewed(1)
            await asyncio.sleep(0.01)

        await self.alice.add_plan([{"payload": "blocks", "max_attempts": 1}, {"payload": "waits"}])
        with self.assertLogs("moaiflow", "WARNING"):
            await soon(self.bob.work(handle, concurrency=2, lease_ms=LEASE_MS, timeout_ms=1000, until_empty=True))
        self.assertEqual(await self.states(), [("completed", 0)] * 2)

    async def test_the_leases_of_a_hung_worker_expire(self) -> None:
        async def handle(_task: Lease) -> None:
            self.observer.task(1, wait_ms=DEADLINE * 1000)

        await self.alice.add_task(1, max_attempts=1)
        with mock.patch("moaiflow._workers.watchdog._MAX_BLOCKED", 0.2), self.assertLogs("moaiflow", "WARNING"):
            await soon(self.bob.work(handle, lease_ms=600, until_empty=True))
        self.assertEqual(await self.states(), [("dead", 1)])


if __name__ == "__main__":
    unittest.main()
