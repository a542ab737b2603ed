"""The async client's questions know their handler's task. Tests/Scenarios has the behaviour that all clients share."""

import asyncio

from moaiflow import Hub, Lease
from support import AsyncHubTests, soon


class HandlerTaskTests(AsyncHubTests):
    async def check(self, handler) -> None:
        tasks = await self.alice.add_plan([{"payload": number} for number in range(4)])
        await soon(self.alice.work(handler, concurrency=4, until_empty=True))
        self.assertEqual([await self.swarm.result(task) for task in tasks], tasks)

    async def test_an_async_handler_and_its_tasks_record_the_task(self) -> None:
        async def handle(_lease: Lease) -> str:
            return (await asyncio.create_task(self.alice.ask_person("Go?", name="go")))["task"]

        await self.check(handle)

    async def test_a_threaded_handler_records_the_task_with_either_client(self) -> None:
        loop = asyncio.get_running_loop()

        def with_async_client(_lease: Lease) -> str:
            return asyncio.run_coroutine_threadsafe(self.alice.ask_person("Go?", name="go"), loop).result()["task"]

        def with_blocking_client(_lease: Lease) -> str:
            with Hub(self.url) as hub:
                return hub.swarm().join("alice").ask_person("Go?", name="go")["task"]

        await self.check(with_async_client)
        await self.check(with_blocking_client)
