"""What only the async client can do in a transaction: overlap its reads, and be cancelled."""

import asyncio
import logging
import threading

from moaiflow import AsyncTransaction, Lease
from relay import Relay
from support import DEADLINE, AsyncHubTests, soon


class AsyncTransactionTests(AsyncHubTests):
    async def test_concurrent_reads_see_one_state(self) -> None:
        keys = [f"k{number}" for number in range(12)]
        seen = []

        async def step(tx: AsyncTransaction) -> None:
            drafts = await asyncio.gather(*(tx.edit(key, initial={"n": 0}) for key in [*keys, keys[0]]))
            self.assertIs(drafts.pop(), drafts[0])
            seen.append({draft["n"] for draft in drafts})
            for draft in drafts:
                draft["n"] += 1

        async def steps(member) -> None:
            for _ in range(4):
                await member.state.transact(step)

        await soon(asyncio.gather(steps(self.alice), steps(self.bob)))
        self.assertEqual({len(values) for values in seen}, {1})
        self.assertEqual([value async for _, value in self.swarm.state.items()], [{"n": 8}] * len(keys))

    async def test_concurrent_reads_of_several_keys_see_one_state(self) -> None:
        keys = [f"k{number}" for number in range(12)]
        seen = []

        async def step(tx: AsyncTransaction) -> None:
            groups = await asyncio.gather(
                *(tx.read_many(group, default=0) for group in (keys[:8], keys[4:], keys[::-3], keys[5:6])))
            seen.append({value for group in groups for value in group})
            for key in keys:
                await tx.set(key, groups[0][0] + 1)

        async def steps(member) -> None:
            for _ in range(4):
                await member.state.transact(step)

        await soon(asyncio.gather(steps(self.alice), steps(self.bob)))
        self.assertEqual({len(values) for values in seen}, {1})
        self.assertEqual([value async for _, value in self.swarm.state.items()], [8] * len(keys))

    async def test_a_write_between_two_concurrent_reads_of_several_keys_repeats_the_run(self) -> None:
        first_is_read = threading.Event()
        is_written = threading.Event()
        seen = []

        def intercept(_path, body, forward):
            if body["parts"][0]["state_key"] == "c" and not is_written.is_set():
                first_is_read.wait(DEADLINE)
                is_written.set()
                with self.hub.client as client:
                    client.swarm().join("bob").state.transact(lambda tx: [tx.set(key, 1) for key in "abcd"])
            response = forward()
            first_is_read.set()
            return response

        async def look(tx: AsyncTransaction) -> None:
            reads = await asyncio.gather(tx.read_many(["a", "b"]), tx.read_many(["c", "d"]), return_exceptions=True)
            if all(isinstance(values, list) for values in reads):
                seen.append(reads)

        alice = self.client(Relay(self, self.hub.port, intercept).url).swarm().join("alice")
        await soon(alice.state.transact(look))
        self.assertEqual(seen, [[[1, 1], [1, 1]]])

    async def test_a_cancelled_function_commits_nothing(self) -> None:
        started = asyncio.Event()

        async def stuck(tx: AsyncTransaction) -> None:
            await tx.set("k", 1)
            started.set()
            await asyncio.Event().wait()

        running = asyncio.create_task(self.alice.state.transact(stuck))
        await soon(started.wait())
        running.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await running
        self.assertIsNone(await self.swarm.state.read("k"))

    async def test_a_handler_finishes_with_a_function(self) -> None:
        tasks = await self.alice.add_plan([{"payload": number} for number in range(6)])
        handled = []

        async def handle(lease: Lease) -> object:
            async def record(tx: AsyncTransaction) -> int:
                findings = await tx.edit("findings", initial=[])
                findings.append(lease.payload)
                return len(findings)

            handled.append(lease.payload)
            return record if lease.payload % 2 else await self.alice.complete(lease.token, record)

        with self.assertNoLogs("moaiflow", logging.WARNING):
            await soon(self.alice.work(handle, concurrency=3, until_empty=True))
        findings = await self.swarm.state.value("findings")
        self.assertEqual((sorted(handled), sorted(findings)), (list(range(6)), list(range(6))))
        self.assertEqual([findings[await self.swarm.result(task) - 1] for task in tasks], list(range(6)))
