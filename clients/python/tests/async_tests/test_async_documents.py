"""What only the async client does with documents. test_shared.py runs the other document tests."""

import unittest

from moaiflow import DocumentWrite, Edit, MergeConflict
from support import AsyncHubTests


class AsyncDocumentTests(AsyncHubTests):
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
