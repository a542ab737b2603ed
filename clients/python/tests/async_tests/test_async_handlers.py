"""Retries, time limits and faulty handlers in the async worker."""

import asyncio
import contextvars
import subprocess
import sys
import threading
import types
import unittest

import pytest
import test_handler_faults
import test_task_retries
import test_time_limit
from moaiflow import AsyncHub, Lease
from support import DEADLINE, AsyncHubTests, soon


class WithAsyncWorker:
    """Passes the plain functions of a `WorkerTestCase` to an async worker."""

    def start(self, handler, member=None, **options):
        async def work(handler, **options) -> None:
            async with AsyncHub((member or self.bob).swarm.hub._endpoint.url) as hub:
                await hub.swarm().join("bob").work(handler, **options)

        blocking = types.SimpleNamespace(work=lambda handler, **options: asyncio.run(work(handler, **options)))
        return super().start(handler, blocking, **options)


class RetryTests(WithAsyncWorker, test_task_retries.RetryTests):
    pass


class TimeLimitTests(WithAsyncWorker, test_time_limit.TimeLimitTests):
    pass


class HandlerFaultTests(WithAsyncWorker, test_handler_faults.HandlerFaultTests):
    pass


class AsyncHandlerTests(AsyncHubTests):
    async def test_plain_functions_run_concurrently_with_the_callers_context(self) -> None:
        barrier = threading.Barrier(40, timeout=DEADLINE)
        variable = contextvars.ContextVar("variable")
        variable.set("inherited")
        await self.alice.add_plan([{"payload": number} for number in range(40)])
        await soon(self.bob.work(lambda _: (barrier.wait(), variable.get())[1], concurrency=40, until_empty=True))
        self.assertEqual([task["result"] async for task in self.swarm.tasks()], ["inherited"] * 40)

    async def test_a_plain_function_can_return_a_coroutine(self) -> None:
        await self.alice.add_task(1)
        await soon(self.bob.work(lambda _: asyncio.sleep(0, "done"), until_empty=True))
        self.assertEqual((await self.swarm.task(1))["result"], "done")

    async def test_a_plain_function_that_needs_the_event_loop_is_called_once_and_fails(self) -> None:
        threads = []

        def handle(_task: Lease) -> float:
            threads.append(threading.current_thread())
            return asyncio.get_running_loop().time()

        await self.alice.add_task(1, max_attempts=1)
        with self.assertLogs("moaiflow", "WARNING"):
            await soon(self.bob.work(handle, until_empty=True))
        task = await self.swarm.task(1)
        self.assertEqual([thread is threading.current_thread() for thread in threads], [False])
        self.assertEqual(task["state"], "dead")
        self.assertIn("no running event loop", task["failures"][0]["reason"])

    @pytest.mark.real_time
    async def test_the_time_limit_cancels_a_coroutine_and_discards_its_result(self) -> None:
        cancelled = []

        async def handle(task: Lease) -> None:
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                cancelled.append(task.attempt)

        await self.alice.add_task(1)
        with self.assertLogs("moaiflow", "WARNING"):
            await soon(self.bob.work(handle, until_empty=True, timeout_ms=50, retry_delay_ms=0))
        self.assertEqual((cancelled, await self.states()), ([1, 2, 3], [("dead", 3)]))

    async def test_only_an_exit_from_a_signal_handler_ends_the_program(self) -> None:
        program = """
import asyncio, signal, sys, moaiflow
async def handle(task):
    sys.exit(2) if task.payload == "exit" else signal.raise_signal(signal.SIGTERM)

signal.pthread_sigmask(signal.SIG_SETMASK, [])
signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
asyncio.run(moaiflow.AsyncHub(sys.argv[1]).swarm().join("bob").work(handle, until_empty=True))
"""
        await self.alice.add_plan([{"payload": "exit", "max_attempts": 1}, {"payload": "signal"}])
        command = [sys.executable, "-B", "-c", program, self.url]
        done = await asyncio.to_thread(subprocess.run, command, capture_output=True, timeout=DEADLINE)
        self.assertEqual(done.returncode, 7, done.stderr)
        self.assertEqual((await self.states())[1], ("ready", 0))


if __name__ == "__main__":
    unittest.main()
