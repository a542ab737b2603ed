"""The loop that owns an async worker's state, with and without turns in other tasks."""

import asyncio
import contextvars
import functools
import unittest

from moaiflow._async.concurrency import _AsyncExecutor, _AsyncRuntime, _AsyncWorkLoop
from support import soon

OWNER = contextvars.ContextVar("owner", default="nobody")


class WorkLoopTests(unittest.IsolatedAsyncioTestCase):
    may_borrow = False

    def make_loop(self, advance):
        loop = _AsyncWorkLoop(advance, lambda: self.may_borrow)
        self.addCleanup(loop.close)
        return loop, _AsyncExecutor(_AsyncRuntime(can_fail_over=False), loop)

    async def test_each_function_starts_in_the_context_of_the_loop_and_is_reported_once(self):
        async def take_over():
            owner = OWNER.get()
            OWNER.set("a function")
            return owner

        def done(owner, error):
            outcomes.append((owner, error))
            if len(outcomes) < 3:
                executor.start(take_over, done)

        outcomes = []
        OWNER.set("the loop")
        loop, executor = self.make_loop(lambda: None if len(outcomes) == 3 else 600)
        executor.start(take_over, done)
        await soon(loop.run())
        self.assertEqual(outcomes, [("the loop", None)] * 3)

    async def test_a_function_that_is_cancelled_before_it_starts_is_reported(self):
        errors = []
        loop, executor = self.make_loop(lambda: None if errors else 600)
        executor.start(asyncio.Event().wait, lambda _, error: errors.append(type(error)))()
        await soon(loop.run())
        self.assertEqual(errors, [asyncio.CancelledError])

    async def test_the_error_of_a_callback_is_raised_by_run(self):
        loop, executor = self.make_loop(lambda: 600)
        executor.start(functools.partial(asyncio.sleep, 0), lambda *_: 1 / 0)
        with self.assertRaises(ZeroDivisionError):
            await soon(loop.run())

    async def test_after_a_cancellation_callbacks_wait_for_the_next_run(self):
        async def cancel_the_loop():
            running.cancel()

        outcomes = []
        loop, executor = self.make_loop(lambda: None if outcomes else 600)
        running = asyncio.create_task(loop.run())
        executor.start(cancel_the_loop, lambda *outcome: outcomes.append(outcome))
        await soon(asyncio.wait([running]))
        self.assertEqual(outcomes, [])
        await soon(loop.run())
        self.assertEqual(outcomes, [(None, None)])


class BorrowingWorkLoopTests(WorkLoopTests):
    may_borrow = True
