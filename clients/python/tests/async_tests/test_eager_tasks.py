"""The async client on an event loop that starts its tasks eagerly."""

import asyncio

from support import AsyncHubTests, soon, until


def start_eagerly(loop, coroutine, **options) -> asyncio.Task:
    """For Python 3.10 and 3.11, which lack `eager_task_factory`: runs a task's first step before it returns."""
    task = asyncio.Task(coroutine, loop=loop, **options)
    if not loop.is_running():
        return task
    first_step = loop._ready.pop()
    parent = asyncio.current_task()
    if parent is not None:
        asyncio.tasks._leave_task(loop, parent)
    first_step._run()
    if parent is not None:
        asyncio.tasks._enter_task(loop, parent)
    return task


class EagerTaskTests(AsyncHubTests):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        asyncio.get_running_loop().set_task_factory(getattr(asyncio, "eager_task_factory", start_eagerly))

    async def test_requests_locks_workers_and_copies_work(self) -> None:
        async def handle(task) -> None:
            async with self.bob.locked("total"):
                await self.bob.state.increment("total", task.payload)

        await self.alice.add_plan([{"payload": 1}, {"payload": 2}])
        await soon(self.bob.work(handle, concurrency=2, until_empty=True))
        async with await self.alice.state.copy("total", "counter") as copy:
            seen = []
            copy.on_change(lambda _: seen.append(copy.value))
            await self.bob.state.increment("total", 4)
            await until(lambda: 7 in seen)
