"""A cancelled call takes nothing from the hub, or gives it back."""

import asyncio
import random
import threading
import time
import unittest

import pytest
from moaiflow import AsyncHub, WaitEnded
from relay import Relay
from support import DEADLINE, AsyncHubTests, soon, until


async def cancel(task: asyncio.Task) -> None:
    task.cancel()
    await soon(asyncio.wait([task]))
    assert task.cancelled(), task


class WaitingTests(AsyncHubTests):
    # The hub notices a closed stream only when it sends a heartbeat, by default every 15 s.
    hub_options = ("--heartbeat-ms", "200")

    async def start(self, call) -> asyncio.Task:
        task = asyncio.create_task(call)
        await self.waiting(1)
        return task

    async def test_a_cancelled_claim_takes_nothing(self) -> None:
        await cancel(await self.start(self.bob.claim(wait_ms=600_000)))
        await self.waiting(0)
        await self.alice.add_task("later")
        self.assertEqual([lease.attempt for lease in await self.alice.claim()], [1])

    async def test_a_cancelled_lock_reserves_nothing(self) -> None:
        held = await self.alice.lock("src", lease_ms=600_000)
        await cancel(await self.start(self.bob.lock("src", lease_ms=600_000, wait_ms=600_000)))
        await self.waiting(0)
        await self.alice.unlock(held["token"])
        self.assertEqual([reservation async for reservation in self.swarm.reservations()], [])

    async def test_a_cancelled_receive_takes_nothing(self) -> None:
        await self.bob.register()
        await cancel(await self.start(self.bob.receive(wait_ms=600_000)))
        await self.waiting(0)
        await self.alice.send("bob", "later")
        other_client = self.client(self.url).swarm().join("bob")
        self.assertEqual([message["delivery"] for message in await other_client.receive()], [1])

    async def test_claims_that_race_with_their_cancellation_lose_no_task(self) -> None:
        claimed = []
        for number in range(40):
            claim = asyncio.create_task(self.bob.claim(wait_ms=600_000, lease_ms=600_000))
            adding = asyncio.create_task(self.alice.add_task(number))
            await asyncio.sleep(random.uniform(0, 0.01))
            claim.cancel()
            await soon(asyncio.wait([claim, adding]))
            claimed += [] if claim.cancelled() else claim.result()

        async def only_the_returned_leases_are_held() -> bool:
            return {lease.token for lease in await self.bob.leases()} == {lease.token for lease in claimed}

        await until(only_the_returned_leases_are_held)
        self.assertEqual({failures for _, failures in await self.states()}, {0})

    async def test_cancelling_or_leaving_a_stream_closes_its_connection(self) -> None:
        await self.alice.state.set("k", 1)
        async for _ in self.swarm.state.follow():
            break
        await until(lambda: self.hub.metric("moai_flow_streams") == 0)
        reader = asyncio.ensure_future(anext(self.swarm.state.follow("head", prefix="none")))
        await until(lambda: self.hub.metric("moai_flow_streams") == 1)
        await cancel(reader)
        await until(lambda: self.hub.metric("moai_flow_streams") == 0)

    @pytest.mark.slow
    async def test_cancellation_ends_the_retries_for_a_hub_that_is_down(self) -> None:
        self.hub.kill()
        bob = self.client(self.url, patience=600).swarm().join("bob")
        for call in (bob.claim(wait_ms=600_000), bob.claim(), bob.state.increment("n")):
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(call, 0.2)

    @unittest.skipUnless(hasattr(asyncio, "TaskGroup"), "needs Python 3.11")
    async def test_timeout_and_task_group(self) -> None:
        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(0.2), asyncio.TaskGroup() as group:
                group.create_task(self.bob.claim(wait_ms=600_000))
                group.create_task(self.bob.work(print))
                group.create_task(anext(self.bob.claims()))
        await self.waiting(0)
        self.assertEqual(asyncio.current_task().cancelling(), 0)

    async def test_close_ends_waits_and_is_final(self) -> None:
        claim = await self.start(self.bob.claim(wait_ms=600_000))
        await self.swarm.hub.close()
        await soon(asyncio.wait([claim]))
        self.assertIsInstance(claim.exception(), WaitEnded)
        with self.assertRaisesRegex(RuntimeError, "is closed"):
            await self.swarm.status()


class GrantedTests(AsyncHubTests):
    """The hub has granted the request, and the call is cancelled before the response arrives."""

    async def cancel_after_grant(self, call, *, loses_response: bool = False):
        """Returns the member that made the call."""
        granted, cancelled = threading.Event(), threading.Event()

        def intercept(_path, _body, forward):
            response = forward()
            if granted.is_set():
                return response
            granted.set()
            cancelled.wait(DEADLINE)
            return None if loses_response else response

        bob = self.client(Relay(self, self.hub.port, intercept).url).swarm().join("bob")
        task = asyncio.create_task(call(bob))
        await until(granted.is_set)
        task.cancel()
        await asyncio.sleep(0)
        cancelled.set()
        await soon(asyncio.wait([task]))
        self.assertTrue(task.cancelled())
        return bob

    async def all_released(self) -> bool:
        reservations = [reservation async for reservation in self.swarm.reservations()]
        return not reservations and set(await self.states()) <= {("ready", 0)}

    async def test_tasks_and_locks_are_released(self) -> None:
        await self.alice.add_plan([{"payload": 1}, {"payload": 2}])
        calls = {
            "claim": lambda bob: bob.claim(2, lease_ms=600_000),
            "waiting claim": lambda bob: bob.claim(2, lease_ms=600_000, wait_ms=600_000),
            "take": lambda bob: bob.take(1, lease_ms=600_000),
            "add and claim": lambda bob: bob.add_task(3, lease_ms=600_000),
            "lock": lambda bob: bob.lock("src", lease_ms=600_000, wait_ms=600_000),
        }
        for name, call in calls.items():
            for loses_response in (False, True):
                with self.subTest(name, loses_response=loses_response):
                    await self.cancel_after_grant(call, loses_response=loses_response)
                    await until(self.all_released)
        self.assertEqual([lease.attempt for lease in await self.alice.claim(10)], [1] * 4)

    async def test_the_next_receive_returns_the_messages(self) -> None:
        await self.bob.register()
        for body in ("one", "two"):
            await self.alice.send("bob", body)
        bob = await self.cancel_after_grant(lambda bob: bob.receive(wait_ms=600_000, visibility_ms=600_000))
        received = []

        async def has_both() -> bool:
            received.extend((message["body"], message["delivery"]) for message in await bob.receive(1))
            return len(received) == 2

        await until(has_both)
        self.assertEqual(received, [("one", 1), ("two", 1)])
        self.assertEqual(await bob.receive(), [])

    async def test_close_waits_for_the_release(self) -> None:
        def intercept(path, _body, forward):
            response = forward()
            if path.endswith("/claim"):
                # Longer than a cancelled call waits for its cleanup.
                time.sleep(1.5)
            return response

        await self.alice.add_task(1)
        relay = Relay(self, self.hub.port, intercept)
        async with AsyncHub(relay.url) as hub:
            claim = asyncio.create_task(hub.swarm().join("bob").claim())
            await until(lambda: relay.requests)
            await cancel(claim)
        self.assertEqual((len(relay.bodies("release")), await self.states()), (1, [("ready", 0)]))


class BlockTests(AsyncHubTests):
    @pytest.mark.real_time
    async def test_a_cancelled_block_releases_its_task_and_lock_even_if_cancelled_again(self) -> None:
        await self.alice.add_task(1)
        entered = asyncio.Event()

        async def work() -> None:
            async for lease in self.bob.claims(lease_ms=600_000):
                async with self.bob.working(lease), self.bob.locked("src", lease_ms=600_000):
                    entered.set()
                    await asyncio.Event().wait()

        task = asyncio.create_task(work())
        await soon(entered.wait())
        while task.cancel():
            await asyncio.sleep(0)
        await soon(self.alice.lock("src", lease_ms=1000, wait_ms=DEADLINE * 1000))
        self.assertEqual([lease.attempt for lease in await self.alice.claim(wait_ms=DEADLINE * 1000)], [1])


if __name__ == "__main__":
    unittest.main()
