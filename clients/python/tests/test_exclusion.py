"""Locks and the files of tasks exclude the other handlers of the same agent."""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import threading

from moaiflow import AsyncHub, Hub, HubError
from real_hub import SharedHubTests, eventually, together
from relay import Relay


class ExclusionTests(SharedHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.url = f"http://127.0.0.1:{self.hub.port}"
        self.total = 0

    def add_one(self) -> None:
        """The first of four callers pauses between its read and its write until the others wait for the lock."""
        seen = self.total
        eventually(lambda: seen or self.hub.metric("moai_flow_waits") >= 3)
        self.total = seen + 1

    def add_locked(self, _task=None) -> None:
        with self.alice.locked("total.txt"), self.alice.locked("total.txt", wait_ms=0):
            self.add_one()

    def work_on_four(self, handler, **fields) -> None:
        self.alice.add_plan([{"payload": n, "max_attempts": 1} | fields for n in range(4)])
        self.alice.work(handler, concurrency=4, until_empty=True)

    def test_blocks_in_handlers(self) -> None:
        self.work_on_four(self.add_locked)
        self.assertEqual(self.total, 4)

    def test_plain_locks_in_handlers(self) -> None:
        def handle(task) -> None:
            self.alice.lock(names=["total"], lease=task.token)
            self.add_one()

        self.work_on_four(handle)
        self.assertEqual(self.total, 4)

    def test_blocks_in_plain_threads(self) -> None:
        together(*[self.add_locked] * 4)
        self.assertEqual(self.total, 4)

    def test_gathered_blocks_in_async_handlers(self) -> None:
        member = AsyncHub(self.url).swarm().join("alice")

        async def add() -> None:
            async with member.locked("total.txt"), member.locked("total.txt", wait_ms=0):
                await asyncio.to_thread(self.add_one)

        async def handle(_task) -> None:
            await asyncio.gather(add(), add())

        self.alice.add_plan([{"payload": n, "max_attempts": 1} for n in range(2)])
        asyncio.run(member.work(handle, concurrency=2, until_empty=True))
        self.assertEqual(self.total, 4)

    def test_tasks_with_the_same_files_run_one_at_a_time_and_can_lock_them(self) -> None:
        def handle(_task) -> int:
            with self.alice.locked("total.txt", wait_ms=0):
                return len(self.alice.leases())

        self.work_on_four(handle, files=["total.txt"])
        self.assertEqual([task.get("result") for task in self.swarm.tasks()], [1] * 4)

    def test_until_empty_waits_for_the_agents_own_files_only(self) -> None:
        relay = Relay(self, self.hub.port)
        member = Hub(relay.url).swarm().join("alice")
        self.alice.add_plan([{"payload": name, "files": [name]} for name in ("own", "other")])
        self.bob.lock("other", lease_ms=60_000)
        worker = threading.Thread(target=lambda: member.work(lambda _: 1, until_empty=True), daemon=True)
        with self.alice.locked("own"):
            worker.start()
            eventually(lambda: len(relay.bodies("claim")) >= 2)
            self.assertEqual(self.swarm.task(1)["state"], "ready")
        together(worker.join)
        self.assertEqual([task["state"] for task in self.swarm.tasks()], ["completed", "ready"])

    def test_a_worker_inside_a_block_shares_its_files_and_keeps_its_handlers_apart(self) -> None:
        def handle(_task) -> None:
            with self.alice.locked("total.txt", wait_ms=0):
                self.add_one()

        def program() -> None:
            with self.alice.locked("*.txt"):
                self.work_on_four(handle, files=["total.txt"])

        together(program, seconds=30)
        self.assertEqual(self.total, 4)

    def test_an_async_worker_inside_a_block(self) -> None:
        async def program() -> None:
            async with AsyncHub(self.url) as hub:
                alice = hub.swarm().join("alice")
                async with alice.locked("*.txt"):
                    await alice.work(lambda _: self.add_one(), concurrency=4, until_empty=True)

        self.alice.add_plan([{"payload": n, "max_attempts": 1, "files": ["total.txt"]} for n in range(4)])
        asyncio.run(asyncio.wait_for(program(), 30))
        self.assertEqual(self.total, 4)

    def test_a_worker_in_a_thread_that_the_block_waits_for(self) -> None:
        self.alice.add_task(1, files=["a.txt"])
        with self.alice.locked("*.txt"):
            together(lambda: self.alice.work(lambda _: "done", until_empty=True), seconds=30)
        self.assertEqual(self.swarm.result(1), "done")

    def test_jobs_that_a_block_waits_for_are_nested_in_it_and_exclude_each_other(self) -> None:
        def job(number: int) -> None:
            # Even jobs reach the block's files from a block of their own.
            outer = contextlib.nullcontext() if number % 2 else self.alice.locked(f"{number}.md")
            with outer, self.alice.locked("total.txt", wait_ms=30_000, id=f"job-{next(ids)}"):
                self.total += 1
                self.assertEqual(len([held for held in self.swarm.reservations() if "total.txt" in held["files"]]), 1)

        def submit(pool) -> list:
            return [pool.submit(job, number) for number in range(3)]

        ids = iter(range(100))
        ways = [
            lambda pool: list(pool.map(job, range(3))),
            lambda pool: [future.result() for future in submit(pool)],
            lambda pool: [future.result() for future in concurrent.futures.wait(submit(pool)).done],
            lambda pool: [future.result() for future in concurrent.futures.as_completed(submit(pool))],
            lambda pool: [future.result() for future in (submit(pool), pool.shutdown())[0]],
            lambda pool: pool.submit(together, lambda: job(0), lambda: job(1), lambda: job(2)).result(),
        ]
        for wait in ways:
            with concurrent.futures.ThreadPoolExecutor(3) as pool, self.alice.locked("*.txt"):
                wait(pool)
        self.assertEqual(self.total, 3 * len(ways))

    def test_another_job_of_the_same_pool_still_waits_for_the_block(self) -> None:
        def job() -> None:
            with self.alice.locked("total.txt", wait_ms=300):
                pass

        with concurrent.futures.ThreadPoolExecutor(2) as pool, self.alice.locked("*.txt"):
            unrelated = pool.submit(job)
            pool.submit(eventually, unrelated.done).result()
        self.assertRaisesRegex(HubError, "reserved", unrelated.result)

    def test_a_thread_that_a_block_starts_is_nested_only_if_it_is_given_the_context(self) -> None:
        def job() -> None:
            with self.alice.locked("a", wait_ms=0):
                pass

        def error_of(*call) -> BaseException | None:
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                gate = threading.Event()
                pool.submit(gate.wait, 60)
                future = pool.submit(*call)
                # A wait that has ended does not count.
                concurrent.futures.wait([future], timeout=0.001)
                gate.set()
                eventually(future.done)
            return future.exception()

        with self.alice.locked("a"):
            self.assertIsInstance(error_of(job), HubError)
            self.assertIsInstance(error_of(asyncio.run, asyncio.to_thread(job)), HubError)
            self.assertIsNone(error_of(contextvars.copy_context().run, job))
            self.assertRaises(RuntimeError, threading.current_thread().start)
            job()

    def test_deep_nesting_works_and_another_agent_fails_at_once(self) -> None:
        with contextlib.ExitStack() as blocks:
            for _ in range(34):
                blocks.enter_context(self.alice.locked("a", wait_ms=0))
            self.assertRaisesRegex(HubError, "reserved", blocks.enter_context, self.bob.locked("a"))

    def test_a_repeated_unlock_does_not_free_the_next_hold(self) -> None:
        first = self.alice.lock("a", lease_ms=60_000)["token"]
        self.alice.unlock(first)
        second = self.alice.lock("a", lease_ms=60_000)
        self.assertRaises(HubError, self.alice.unlock, first)
        self.assertGreater(self.alice.renew_lock(second["token"], lease_ms=120_000), second["expires_at"])

    def test_a_lock_that_expires_while_the_event_loop_is_blocked_is_an_error(self) -> None:
        async def block() -> None:
            async with AsyncHub(self.url) as hub, hub.swarm().join("alice").locked("a", lease_ms=100):
                self.bob.lock("a", lease_ms=60_000, wait_ms=30_000)

        self.assertRaisesRegex(HubError, "reservation_lost", asyncio.run, block())
