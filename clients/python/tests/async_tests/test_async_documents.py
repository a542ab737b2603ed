"""What only the async client does with documents. test_shared.py runs the other document tests."""

import asyncio
import unittest

from moaiflow import DocumentWrite, Edit, MergeConflict
from support import AsyncHubTests, soon


class AsyncDocumentTests(AsyncHubTests):
    async def test_plain_and_async_functions_count_exactly(self) -> None:
        async def add_later(value: dict) -> None:
            await asyncio.sleep(0)
            value["n"] += 1

        def add(value: dict) -> dict:
            return {"n": value["n"] + 1}

        functions = [add, add_later, lambda value: add_later(value), add_later] * 4
        await soon(asyncio.gather(*(self.alice.state.update("k", each, default={"n": 0}) for each in functions)))
        self.assertEqual(await self.swarm.state.value("k"), {"n": 16})

    async def test_an_update_that_is_cancelled_in_its_function_writes_nothing(self) -> None:
        called = asyncio.Event()

        async def hang(value: list) -> None:
            value.append(1)
            called.set()
            await asyncio.Event().wait()

        update = asyncio.create_task(self.alice.state.update("k", hang, default=[]))
        await soon(called.wait())
        update.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await update
        self.assertIsNone(await self.swarm.state.read("k"))

    async def test_a_conflict_is_settled_and_a_task_completes_with_a_document(self) -> None:
        first = await self.alice.state.merge("k", {"title": "old"})
        await self.bob.state.edit("k", Edit.set("/title", "bob"), base=await self.bob.state.read("k"))
        with self.assertRaises(MergeConflict) as raised:
            await self.alice.state.merge("k", {"title": "alice"}, base=first)
        self.assertEqual([kept["id"] async for kept in self.swarm.state.conflicts()], [raised.exception.id])
        settled = await self.alice.state.settle(raised.exception, prefer="written")
        async with self.alice.working(await self.alice.add_task("job", lease_ms=60_000)) as work:
            await work.complete(writes=[DocumentWrite.edit("k", Edit.set("/title", "done"), base=settled["keys"][0])])
        self.assertEqual(await self.swarm.state.value("k", path="/title"), "done")


if __name__ == "__main__":
    unittest.main()
