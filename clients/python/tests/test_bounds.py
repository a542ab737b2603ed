"""Bounded increments with Python's types and errors. Tests/Scenarios has the behaviour that all clients share."""

import functools
import itertools
import math
import pickle
from datetime import timedelta
from decimal import Decimal

from moaiflow import DocumentWrite, Edit, HubError, OutOfBounds, Transaction
from pydantic import BaseModel
from test_transactions import TransactionTests


class Wallet(BaseModel):
    balance: Decimal = Decimal(0)


class BoundsTests(TransactionTests):
    def refusal(self, call, *arguments, kind=OutOfBounds, **options) -> HubError:
        with self.assertRaises(kind) as raised:
            call(*arguments, **options)
        return raised.exception

    def test_a_refused_edit_writes_nothing_and_has_a_base_for_the_next_write(self) -> None:
        self.store(stock={"n": 4, "log": []})
        take = Edit.increment("/n", -3, min=1), Edit.append("/log", "taken")
        self.alice.state.edit("stock", *take)
        error = pickle.loads(pickle.dumps(self.refusal(self.alice.state.edit, "stock", *take)))
        self.assertEqual((type(error), error.key, error.path, error.value), (OutOfBounds, "stock", "/n", 1))
        self.alice.state.edit("stock", Edit.set("/n", 0), base=error.failed[0]["base"])
        self.assertEqual(self.stored(), {"stock": {"n": 0, "log": ["taken"]}})

    def test_a_counter_stays_within_its_bounds_and_counts_a_repeated_id_once(self) -> None:
        first, second = (self.alice.state.increment("seats", 2, max=3, id="book") for _ in range(2))
        self.assertEqual(first, second)
        self.assertEqual(self.refusal(self.alice.state.increment, "seats", 2, max=3).value, 2)
        self.assertRaises(OutOfBounds, self.alice.state.increment, "seats", -3, min=0)
        self.assertRaises(TypeError, self.alice.state.increment, "other", 0.5, min=0)
        reading = self.swarm.state.read("seats")
        self.assertEqual((reading.type, reading.value, reading.revision), ("counter", 2, first.revision))

    def test_a_model_reads_a_decimal_that_was_taken_within_bounds(self) -> None:
        self.alice.state.merge("wallet", Wallet(balance=Decimal("10.50")))
        take = Edit.increment("/balance", Decimal("-5.26"), min=Decimal(0))
        self.alice.state.batch([DocumentWrite.edit("wallet", take)])
        self.assertEqual(self.refusal(self.alice.state.edit, "wallet", take).value, "5.24")

        def spend(tx: Transaction) -> Wallet:
            tx.increment("wallet", Decimal("-5.24"), path="/balance", min=Decimal(0))
            return tx.edit("wallet", Wallet)

        self.assertEqual(self.alice.state.transact(spend), Wallet(balance=Decimal("0.00")))
        self.assertEqual(self.refusal(self.alice.state.transact, spend).value, "0.00")

    def test_a_transaction_decides_as_the_hub_does_if_it_has_read_the_part(self) -> None:
        def outcome(start: object, by: object, bounds: dict, *, reads: bool) -> str:
            def function(tx: Transaction) -> None:
                if reads:
                    tx.read("k", path="/n")
                tx.increment("k", by, path="/n", **bounds)

            self.store(k={} if start is None else {"n": start})
            try:
                self.alice.state.transact(function)
            except OutOfBounds as error:
                return repr((error.key, error.path, error.value, error.failed[0].get("value")))
            return repr(self.stored())

        hour = timedelta(hours=1)
        cases = [
            (0.3, -0.1, 0.2), (0.1, 0.2, 0.3), (3, -0.5, 2.5), (2**60, 1, 2**60), (None, -1, 0), (None, 0.5, 1),
            (5, -1, Decimal("4.5")), (Decimal("1.10"), -1, 0.1), (Decimal("1.10"), Decimal("-1.2"), 0),
            (None, Decimal("1.50"), 1), (1e-7, 1e-7, 2e-7), (hour, -hour, 0), (hour, hour, timedelta(minutes=90))]
        for (start, by, bound), side in itertools.product(cases, ["min", "max"]):
            run = functools.partial(outcome, start, by, {side: bound})
            self.assertEqual(run(reads=True), run(reads=False), (start, by, side, bound))

    def test_invalid_bounds_raise_at_the_call(self) -> None:
        for bounds, error in [
            ({"min": True}, TypeError), ({"max": [1]}, TypeError), ({"min": "few"}, ValueError),
            ({"min": math.nan}, ValueError), ({"min": 2, "max": 1}, ValueError),
            ({"min": 1, "max": timedelta(1)}, TypeError),
        ]:
            self.assertRaises(error, self.alice.state.prepare, lambda tx, bounds=bounds: tx.increment("k", **bounds))

    def test_a_failed_check_has_the_current_values_and_bases_for_another_try(self) -> None:
        self.store(a={"n": 1}, b={"n": 1})
        checks = [self.alice.state.read(key, path="/n") for key in "ab"]
        self.store(a={"n": 2}, b={"n": 3})
        writes = [{"state_key": "c", "value": 1}]
        failed = self.refusal(self.alice.state.batch, writes, checks=checks, kind=HubError).failed
        self.assertEqual([(part["state_key"], part["value"]) for part in failed], [("a", 2), ("b", 3)])
        self.alice.state.batch(
            writes, checks=[{"state_key": part["state_key"], "path": "/n", "check": part["base"]} for part in failed])

    def test_a_task_stays_held_after_its_completion_was_out_of_bounds(self) -> None:
        self.alice.add_task(1)
        (lease,) = self.alice.claim()
        writes = [DocumentWrite.edit("stock", Edit.increment("/n", -1, min=0))]
        self.assertRaises(OutOfBounds, self.alice.complete, lease.token, writes=writes)
        (outcome,) = self.alice.complete_many([{"token": lease.token, "writes": writes}])
        self.assertEqual([part["path"] for part in outcome["error"]["failed"]], ["/n"])
        self.assertEqual(self.alice.complete(lease.token, "sold out")["state"], "completed")
