"""What is specific to the async client's copies. test_shared.py runs the other tests of copies."""

import asyncio

from support import AsyncHubTests, soon, until


class AsyncCopyTests(AsyncHubTests):
    async def test_threads_can_edit_and_a_cancelled_flush_loses_nothing(self) -> None:
        def add(_task=None) -> None:
            with copy.edit() as draft:
                draft.value += 1

        tasks = asyncio.all_tasks()
        await self.alice.add_plan([{"payload": n} for n in range(8)])
        async with await self.bob.state.copy("n", "counter") as copy:
            await soon(self.bob.work(add, concurrency=4, until_empty=True))
            add()
            flush = asyncio.create_task(copy.flush())
            await asyncio.sleep(0)
            flush.cancel()
            self.assertEqual((await self.swarm.state.sync("n", timeout_ms=30_000))["result"]["value"], 9)
            add()
        self.assertEqual(await self.swarm.state.value("n"), 10)
        await until(lambda: asyncio.all_tasks() == tasks)
