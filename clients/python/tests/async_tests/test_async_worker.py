"""The parts of `AsyncMember.work` that the sync worker does not have. test_shared.py covers the rest."""

import asyncio
import unittest

import pytest
import test_worker
from relay import Relay
from support import AsyncHubTests, soon, until


class AsyncWorkerTests(AsyncHubTests):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        self.proceed = asyncio.Event()
        self.started, self.cancelled = [], []

    async def blocked(self, task) -> str:
        self.started.append(task)
        try:
            await self.proceed.wait()
        except asyncio.CancelledError:
            self.cancelled.append(task)
            raise
        return "done"

    async def test_a_lost_lease_cancels_its_handler_and_frees_the_slot(self) -> None:
        await self.alice.add_plan([{"payload": 1}, {"payload": 2}])
        with self.assertLogs("moaiflow", "WARNING"):
            worker = asyncio.create_task(self.bob.work(self.blocked, lease_ms=6000, until_empty=True))
            await until(lambda: self.started)
            await self.alice.cancel(self.started[0].id)
            await until(lambda: len(self.started) == 2)
        self.assertEqual(self.cancelled, self.started[:1])
        self.proceed.set()
        await soon(worker)
        self.assertEqual(await self.states(), [("cancelled", 0), ("completed", 0)])

    async def cancel_worker(self) -> asyncio.Task:
        await self.alice.add_task(1)
        worker = asyncio.create_task(self.bob.work(self.blocked, concurrency=2, grace_ms=600_000))
        await until(lambda: self.started)
        await self.waiting(1)
        worker.cancel()
        await self.waiting(0)
        return worker

    async def test_cancellation_lets_running_handlers_finish(self) -> None:
        worker = await self.cancel_worker()
        self.proceed.set()
        await soon(asyncio.wait([worker]))
        self.assertTrue(worker.cancelled())
        self.assertEqual((self.cancelled, await self.states()), ([], [("completed", 0)]))

    async def test_a_second_cancellation_cancels_the_handlers_and_releases_their_tasks(self) -> None:
        worker = await self.cancel_worker()
        worker.cancel()
        await soon(asyncio.wait([worker]))
        self.assertTrue(worker.cancelled())
        self.assertEqual((self.cancelled, await self.states()), (self.started, [("ready", 0)]))

    async def test_a_handler_that_ignores_cancellation_does_not_block_the_shutdown(self) -> None:
        async def stubborn(task) -> None:
            try:
                await self.blocked(task)
            finally:
                await self.proceed.wait()

        await self.alice.add_task(1)
        stop = asyncio.Event()
        worker = asyncio.create_task(self.bob.work(stubborn, stop=stop, grace_ms=0))
        await until(lambda: self.started)
        stop.set()
        await soon(worker)
        self.assertEqual(await self.states(), [("ready", 0)])

    async def test_a_handler_that_cancels_itself_uses_an_attempt(self) -> None:
        async def handle(_task) -> None:
            raise asyncio.CancelledError

        await self.alice.add_task(1)
        with self.assertLogs("moaiflow", "WARNING"):
            await soon(self.bob.work(handle, until_empty=True))
        self.assertEqual(await self.states(), [("dead", 3)])

    @pytest.mark.slow
    async def test_a_thousand_short_tasks_need_few_requests(self) -> None:
        await self.alice.add_plan([{"payload": number} for number in range(1000)])
        relay = Relay(self, self.hub.port)
        bob = self.client(relay.url).swarm().join("bob")
        await soon(bob.work(lambda task: task.payload, concurrency=100, until_empty=True))
        self.assertEqual([task["result"] async for task in self.swarm.tasks()], list(range(1000)))
        self.assertLessEqual(len(relay.requests), 30)


class SignalTests(test_worker.SignalTests):
    PROGRAM = """
async def handle(task):
    await bob.state.increment("started")
    while not await bob.state.value("go"):
        await asyncio.sleep(0.02)

bob = moaiflow.AsyncHub(sys.argv[1]).swarm().join("bob")
asyncio.run(bob.work(handle, concurrency=2, grace_ms=600_000))
assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
"""


if __name__ == "__main__":
    unittest.main()
