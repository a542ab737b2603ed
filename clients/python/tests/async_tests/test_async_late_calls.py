"""The ways in which asyncio can leave a transaction's call behind. Tests/Scenarios has those of all clients."""

import asyncio
import dataclasses
import itertools
import math
import sys
import threading
import unittest.mock
import warnings
from decimal import Decimal

from moaiflow import AsyncTransaction, InvalidDocument
from pydantic import BaseModel, field_serializer
from relay import Relay
from support import DEADLINE, AsyncHubTests, soon


@dataclasses.dataclass
class Account:
    n: int


class LateCallTests(AsyncHubTests):
    async def asyncSetUp(self) -> None:
        await super().asyncSetUp()
        await self.alice.state.merge("b", {"n": 5})
        # The tests forget coroutines and tasks on purpose.
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)

    async def outcome_of(self, rest, member=None) -> Exception | None:
        """Runs a write and then `rest`. Checks that the write is committed exactly if there is no error."""
        async def function(tx: AsyncTransaction) -> object:
            await tx.increment("commits")
            return await rest(tx)

        before = await self.alice.state.value("commits", 0)
        (outcome,) = await soon(asyncio.gather((member or self.alice).state.transact(function), return_exceptions=True))
        error = outcome if isinstance(outcome, Exception) else None
        self.assertEqual(await self.alice.state.value("commits", 0), before + (error is None), error)
        return error

    async def test_a_write_that_is_never_awaited_fails_the_transaction(self) -> None:
        async def helper(tx: AsyncTransaction) -> None:
            await tx.set("b", 1)

        async def nested(tx: AsyncTransaction) -> None:
            await asyncio.gather(asyncio.wait_for(tx.read("b"), DEADLINE))
            await asyncio.gather(asyncio.wait_for(helper(tx), DEADLINE))

        slips = {
            r"tx.set\('b'\)": lambda tx: tx.set("b", 1), r"tx.remove\('b'\)": lambda tx: [tx.remove(key="b")],
            r"tx.append\('c'\)": lambda tx: asyncio.gather(tx.append("c", 1)), "coroutine .*helper": helper,
            "tx.set": lambda tx: asyncio.create_task(nested(tx))}
        for subject, slip in slips.items():
            async def rest(tx: AsyncTransaction, slip=slip) -> object:
                return slip(tx)

            with self.subTest(subject):
                self.assertRegex(str(await self.outcome_of(rest)), f"returned before .*{subject}")

    async def test_a_task_that_has_only_a_draft_fails_the_transaction_if_it_changes_it(self) -> None:
        async def change(draft, amount: object) -> None:
            (draft if isinstance(draft, dict) else vars(draft))["n"] += amount

        for model, amount in [(None, 1), (None, Decimal(1)), (Account, 1), (None, 0), (Account, 0)]:
            async def rest(tx: AsyncTransaction, model=model, amount=amount) -> object:
                return asyncio.create_task(change(await tx.edit("b", model), amount))

            with self.subTest(model=model, amount=amount):
                self.assertEqual("draft of b" in str(await self.outcome_of(rest)), amount != 0)

    async def test_a_model_whose_serializer_is_not_stable_still_commits(self) -> None:
        clock = itertools.count(100)

        class Stamped(BaseModel):
            n: int

            @field_serializer("n")
            def stamp(self, _value: int) -> int:
                return next(clock)

        self.assertIsNone(await self.outcome_of(lambda tx: tx.edit("b", Stamped)))

    async def test_a_failed_write_that_nothing_awaits_fails_the_transaction(self) -> None:
        async def nested(tx: AsyncTransaction) -> None:
            await asyncio.gather(tx.set("b", math.nan))

        for slip in (lambda tx: asyncio.gather(tx.set("b", math.nan)), lambda tx: asyncio.create_task(nested(tx))):
            async def rest(tx: AsyncTransaction, slip=slip) -> None:
                await asyncio.wait([slip(tx)])

            self.assertIsInstance(await self.outcome_of(rest), ValueError)

    async def test_a_failed_call_that_the_function_handles_does_not_fail_the_transaction(self) -> None:
        def invalid(tx: AsyncTransaction):
            return tx.edit("absent", Account)

        waits = [
            invalid, lambda tx: asyncio.create_task(invalid(tx)), lambda tx: asyncio.wait_for(invalid(tx), DEADLINE),
            lambda tx: asyncio.gather(invalid(tx), invalid(tx)),
            lambda tx: asyncio.gather(invalid(tx), tx.set("b", math.nan), return_exceptions=True)]
        for number, wait in enumerate(waits):
            async def rest(tx: AsyncTransaction, wait=wait) -> None:
                try:
                    await wait(tx)
                except InvalidDocument:
                    await tx.set("repaired", True)

            with self.subTest(number):
                self.assertIsNone(await self.outcome_of(rest))

    async def test_an_error_that_the_function_gets_from_its_task_does_not_fail_the_transaction(self) -> None:
        async def examine(tx: AsyncTransaction) -> None:
            (task,), _ = await asyncio.wait([asyncio.create_task(tx.set("b", math.nan))])
            self.assertIsInstance(task.exception(), ValueError)

        async def only_log(tx: AsyncTransaction) -> None:
            task = asyncio.create_task(tx.set("b", math.nan))
            task.add_done_callback(lambda done: done.exception())
            await asyncio.wait([task], return_when=asyncio.FIRST_EXCEPTION)

        self.assertIsNone(await self.outcome_of(examine))
        self.assertIsInstance(await self.outcome_of(only_log), ValueError)

    if sys.version_info >= (3, 11):
        async def test_the_error_of_a_task_group_fails_the_transaction_unless_it_is_caught(self) -> None:
            async def group(tx: AsyncTransaction) -> None:
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(tx.set("b", math.nan))

            async def caught(work) -> None:
                with self.assertRaisesRegex(Exception, "TaskGroup"):
                    await work

            for number, (rest, fails) in enumerate([
                (lambda tx: caught(group(tx)), False), (lambda tx: caught(asyncio.create_task(group(tx))), False),
                (lambda tx: asyncio.create_task(caught(group(tx))), False),
                (lambda tx: asyncio.wait([asyncio.create_task(group(tx))]), True),
            ]):
                with self.subTest(number):
                    self.assertEqual(await self.outcome_of(rest) is not None, fails)

    async def test_a_forgotten_write_that_would_change_nothing_is_only_checked(self) -> None:
        async def function(tx: AsyncTransaction) -> object:
            await tx.increment("commits")
            return tx.set("b", 5, path="/n"), tx.remove("absent"), tx.increment("b", 0, path="/n")

        change = await self.alice.state.prepare(function)
        self.assertEqual([write["state_key"] for write in change.writes], ["commits"])
        self.assertEqual([check["state_key"] + check.get("path", "") for check in change.checks], ["b/n", "absent"])

    async def test_a_forgotten_write_fails_the_transaction_if_its_order_matters(self) -> None:
        async def rest(tx: AsyncTransaction) -> object:
            await tx.increment("b", 1, path="/n")
            forgotten = tx.set("b", 5, path="/n")
            await tx.increment("b", -1, path="/n")
            return [forgotten]

        self.assertIn("returned before tx.set", str(await self.outcome_of(rest)))

    async def test_a_late_write_without_an_effect_does_not_hide_the_next_one(self) -> None:
        async def helper(tx: AsyncTransaction) -> None:
            await tx.remove("absent")
            await self.bob.state.increment("slow")
            await tx.set("b", 1)

        async def rest(tx: AsyncTransaction) -> object:
            return asyncio.create_task(helper(tx))

        self.assertIn("returned before tx.set", str(await self.outcome_of(rest)))

    async def test_a_forgotten_question_does_not_complete_the_task(self) -> None:
        task = await self.alice.add_task(1, lease_ms=60_000)
        with self.assertRaisesRegex(RuntimeError, "returned before tx.ask_person"):
            await self.alice.complete(task["lease"]["token"], lambda tx: [tx.ask_person("Go?")])
        self.assertEqual(await self.states(), [("leased", 0)])

    async def test_withdrawn_writes_and_unused_reads_and_drafts_fail_nothing(self) -> None:
        async def poll(tx: AsyncTransaction) -> None:
            while True:
                await tx.read("b")

        slips = [
            lambda tx: tx.set("b", 1).close(), lambda tx: asyncio.create_task(tx.set("b", 1)).cancel(),
            lambda tx: tx.read("b"), lambda tx: tx.edit("b"), lambda tx: asyncio.create_task(tx.edit("b", Account)),
            lambda tx: asyncio.create_task(poll(tx))]
        for number, slip in enumerate(slips):
            async def rest(tx: AsyncTransaction, slip=slip) -> object:
                return slip(tx)

            with self.subTest(number):
                self.assertIsNone(await self.outcome_of(rest))
        self.assertEqual(await self.alice.state.value("b"), {"n": 5})

    async def test_a_read_that_finishes_after_the_function_adds_no_check(self) -> None:
        async def function(tx: AsyncTransaction) -> object:
            await tx.increment("b", path="/n")
            return asyncio.create_task(tx.read("b"))

        change = await self.alice.state.prepare(function)
        self.assertEqual((change.checks, await change.result), ([], {"n": 6}))

    def behind_silent_reads(self, **options: float):
        """Returns a member, and an event that is set once it has sent a read."""
        is_reading = threading.Event()
        has_ended = threading.Event()

        def intercept(path: str, _body: dict, forward) -> bytes | None:
            if path.endswith("/read"):
                is_reading.set()
                has_ended.wait(DEADLINE)
            return forward()

        relay = Relay(self, self.hub.port, intercept)
        self.addCleanup(has_ended.set)
        return self.client(relay.url, **options).swarm().join("alice"), is_reading

    async def test_the_wait_for_a_call_ends_even_if_the_client_retries_forever(self) -> None:
        alice, _ = self.behind_silent_reads(timeout=1, patience=math.inf)
        for method, fails in [("read", False), ("edit", True), ("remove", True)]:
            async def rest(tx: AsyncTransaction, method=method) -> object:
                return asyncio.create_task(getattr(tx, method)("b"))

            with self.subTest(method):
                self.assertEqual("returned before" in str(await self.outcome_of(rest, alice)), fails)

    async def test_a_cancellation_during_the_wait_commits_nothing(self) -> None:
        async def function(tx: AsyncTransaction) -> object:
            await tx.increment("commits")
            return asyncio.create_task(tx.read("b"))

        alice, is_reading = self.behind_silent_reads()
        running = asyncio.create_task(alice.state.transact(function))
        await asyncio.to_thread(is_reading.wait, DEADLINE)
        running.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await running
        self.assertIsNone(await self.swarm.state.read("commits"))

    async def test_a_mock_of_a_transaction_has_async_methods(self) -> None:
        tx = unittest.mock.create_autospec(AsyncTransaction, instance=True)
        await tx.set("b", 1)
        tx.set.assert_awaited_once_with("b", 1)
