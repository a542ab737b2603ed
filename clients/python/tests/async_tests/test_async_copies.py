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

    async def edit_in_tasks(self, copy, change, count: int = 4) -> None:
        """All drafts are open at once."""
        async def run(number: int) -> None:
            with copy.edit() as draft:
                await asyncio.sleep(0)
                change(draft, number)

        await asyncio.gather(*map(run, range(count)))
        await copy.flush()

    async def test_tasks_that_await_within_an_edit_lose_no_append(self) -> None:
        for kind, start, items in [
            ("document", {"log": []}, lambda value: value["log"]), ("map", {"log": []}, lambda value: value["log"]),
            ("register", [], lambda value: value), ("set", [], lambda value: value),
            ("document", None, lambda value: value.setdefault("log", [])),
            ("map", None, lambda value: value.setdefault("log", [])),
        ]:
            with self.subTest(kind=kind, start=start):
                copy = await self.alice.state.copy(f"{kind}/{start is None}", kind)
                if start is not None:
                    with copy.edit() as draft:
                        draft.value = start
                await self.edit_in_tasks(copy, lambda draft, number, items=items: items(draft.value).append(number))
                stored = await self.swarm.state.value(copy.key)
                self.assertEqual((copy.value, copy.lost_edits), (stored, []))
                self.assertEqual(sorted(items(stored)), [0, 1, 2, 3])

    async def test_overlapping_increments_add_up_or_are_reported(self) -> None:
        counter = await self.alice.state.copy("n", "counter")
        await self.edit_in_tasks(counter, lambda draft, _: setattr(draft, "value", draft.value + 1))
        self.assertEqual(counter.value, 4)
        await self.alice.state.put("m", "n", 0)
        fields = await self.alice.state.copy("m", "map")
        await self.edit_in_tasks(fields, lambda draft, number: draft.value.update(n=number + 1), count=2)
        self.assertEqual((fields.value, len(fields.lost_edits)), ({"n": 2}, 1))

    async def test_a_coroutine_callback_can_flush_and_an_iterator_ends_with_the_copy(self) -> None:
        async def respond(change) -> None:
            if not change.is_own:
                with copy.edit() as draft:
                    draft.value["pong"] = 1
                await copy.close()

        tasks = asyncio.all_tasks()
        copy = await self.alice.state.copy("k")
        copy.on_change(respond)
        changes = copy.changes()
        await self.bob.state.put("k", "ping", 1)
        self.assertEqual([change.agent async for change in changes], ["bob", "alice"])
        await until(lambda: asyncio.all_tasks() == tasks)

    async def test_tasks_do_not_grow_with_copies(self) -> None:
        await self.alice.state.copy("k")
        tasks = asyncio.all_tasks()
        await asyncio.gather(*(self.bob.state.copy(f"k{number}") for number in range(100)))
        self.assertEqual(asyncio.all_tasks(), tasks)
