"""`transact` against a real hub."""

import dataclasses
import datetime
import functools
import json
import random
from collections.abc import Callable
from decimal import Decimal

from moaiflow import (
    DocumentWrite,
    Edit,
    Hub,
    HubError,
    InvalidDocument,
    LeaseLost,
    Member,
    SchemaViolation,
    Transaction,
)
from pydantic import BaseModel
from real_hub import SharedHubTests
from relay import Relay, applying_once


class Order(BaseModel):
    id: str
    price: Decimal = Decimal(0)


class Orders(BaseModel):
    items: list[Order] = []


@dataclasses.dataclass
class Seats:
    sold: dict[str, str] = dataclasses.field(default_factory=dict)


def book(tx: Transaction) -> str:
    seats = tx.edit("seats", Seats)
    orders = tx.edit("orders", Orders)
    if seats.sold.get("12A"):
        return "sold out"
    seats.sold["12A"] = "ada"
    orders.items.append(Order(id="o7", price=tx.read("prices", path="/standard")))
    return "booked"


def count(tx: Transaction) -> int:
    counts = tx.edit("counts", initial={"n": 0})
    counts["n"] += 1
    return counts["n"]


class TransactionTests(SharedHubTests):
    def store(self, **values: object) -> None:
        for key, value in values.items():
            self.bob.state.transact(lambda tx, key=key, value=value: tx.set(key, value))

    def stored(self) -> dict[str, object]:
        return dict(self.swarm.state.items())

    def behind(self, relay: Relay, **options: float) -> Member:
        client = Hub(relay.url, **options)
        self.addCleanup(client.close)
        return client.swarm().join("alice")


class RequestTests(TransactionTests):
    def test_a_run_that_changes_nothing_sends_no_commit(self) -> None:
        self.store(a={"n": 1})
        relay = Relay(self, self.hub.port)
        self.behind(relay).state.transact(lambda tx: [
            tx.edit("a"), tx.set("a", 1, path="/n"), tx.edit("b", initial={"n": 0}), tx.edit("c", Orders),
            tx.edit("a", path="/x/y"), tx.remove("d")])
        self.assertEqual([name for name, _ in relay.requests], ["read"] * 4)

    def test_a_linearizable_client_asks_for_linearizable_reads(self) -> None:
        relay = Relay(self, self.hub.port)
        self.behind(relay, consistency="linearizable").state.transact(lambda tx: tx.read("a"))
        self.assertEqual([each["Moai-Consistency"] for each in relay._server.headers], ["linearizable"])


class ExactlyOnceTests(TransactionTests):
    def test_a_delayed_commit_cannot_apply_after_its_resend_has_failed(self) -> None:
        self.store(gate="open")
        commits = []

        def intercept(path: str, _body: dict, forward: Callable[[], bytes | None]) -> bytes | None:
            if not path.endswith("/batch"):
                return forward()
            commits.append(relay.delayed(path))
            if len(commits) == 1:
                self.store(gate="closed")
                return None
            response = forward()
            # The check of the first request holds again.
            self.store(gate="open")
            return response

        relay = Relay(self, self.hub.port, intercept)
        self.behind(relay).state.transact(lambda tx: (tx.read("gate"), tx.append("log", "entry")))
        self.assertIn(b"check_failed", commits[0]())
        self.assertEqual((len(commits), self.stored()["log"]), (3, ["entry"]))

    def test_the_function_does_not_repeat_if_the_hub_has_forgotten_its_commit(self) -> None:
        forgetting = applying_once(410, {"code": "already_applied", "horizon": 9})
        relay = Relay(
            self, self.hub.port, lambda path, body, forward: forgetting(path, body.get("writes"), forward))
        self.assertRaises(HubError, self.behind(relay).state.transact, count)
        self.assertEqual(self.stored(), {"counts": {"n": 1}})

    def test_a_schema_violation_or_a_lost_lease_commits_nothing(self) -> None:
        self.swarm.set_policy({"pattern": "limit", "schema": {"maximum": 1}})
        self.assertRaises(SchemaViolation, self.alice.state.transact, lambda tx: (count(tx), tx.set("limit", 2)))
        self.alice.add_task("count")
        token = self.alice.claim()[0].token
        self.alice.release(token)
        self.assertRaises(LeaseLost, self.alice.state.transact, count, lease=token)
        self.assertEqual(self.stored(), {})

    def test_a_transaction_cannot_be_used_after_its_function(self) -> None:
        ended = self.alice.state.transact(lambda tx: tx)
        self.assertRaisesRegex(RuntimeError, "has ended", ended.increment, "a")
        self.assertRaisesRegex(RuntimeError, "has ended", ended.read, "a")


class CheckTests(TransactionTests):
    def test_a_check_needs_no_right_to_write(self) -> None:
        self.store(prices={"standard": "9.50"})
        self.swarm.set_policy({"pattern": "prices", "writers": ["bob"]})
        self.assertEqual(self.alice.state.transact(book), "booked")
        self.assertEqual(self.swarm.state.read("prices").version, 1)
        with self.assertRaises(HubError) as refused:
            self.alice.state.transact(lambda tx: tx.set("prices", "1", path="/standard"))
        self.assertEqual(refused.exception.status, 403)

    def test_a_transaction_that_gives_up_advises_a_path(self) -> None:
        def outdated(tx: Transaction) -> None:
            count(tx)
            self.bob.state.edit("counts", Edit.increment("/n"))

        self.assertRaisesRegex(HubError, "after attempt 3.*path=", self.alice.state.transact, outdated, attempts=3)

    def test_a_batch_takes_readings_as_checks(self) -> None:
        self.store(doc={"a": 1, "b": 1})
        self.bob.state.increment("counter")
        state = self.alice.state
        whole = state.read("doc")
        part = state.read("doc", path="/a")
        self.bob.state.edit("doc", Edit.increment("/b"))
        write = DocumentWrite.edit("log", Edit.append("", "entry"))
        for stale in (whole, {"state_key": "doc", "check": 0}):
            self.assertRaisesRegex(HubError, "check_failed", state.batch, [write], checks=[stale])
        state.batch([write], checks=[part, state.read("counter"), {"state_key": "absent", "check": 0}])
        self.assertEqual(state.value("log"), ["entry"])


class DraftTests(TransactionTests):
    def test_typed_drafts_commit_together_and_keep_unknown_fields(self) -> None:
        self.store(prices={"standard": Decimal("9.50")}, orders={"items": [{"id": "o1", "gift": True}], "shop": "x"})
        self.assertEqual([self.alice.state.transact(book) for _ in range(2)], ["booked", "sold out"])
        self.assertEqual(self.stored()["seats"], {"sold": {"12A": "ada"}})
        items = [{"id": "o1", "gift": True}, {"id": "o7", "price": "9.50"}]
        self.assertEqual(self.stored()["orders"], {"items": items, "shop": "x"})
        self.alice.state.transact(lambda tx: tx.set("orders", Order(id="o1", price=Decimal(1)), path="/items/id=o1"))
        self.assertEqual(self.stored()["orders"]["items"][0], {"id": "o1", "gift": True, "price": "1"})

    def test_opening_a_key_twice_gives_one_draft(self) -> None:
        def twice(tx: Transaction) -> None:
            self.assertIs(tx.edit("plain"), tx.edit("plain"))
            self.assertIs(tx.edit("orders", Orders), tx.edit("orders", Orders))
            tx.edit("orders", Orders).items.append(Order(id="o1"))
            self.assertEqual(tx.read("orders", Order, path="/items/id=o1"), Order(id="o1"))
            tx.edit("orders", Orders).items[0].price = Decimal(2)

        self.alice.state.transact(twice)
        self.assertEqual(self.stored(), {"orders": {"items": [{"id": "o1", "price": "2"}]}})

    def test_the_drafts_of_a_part_and_its_parent_share_their_objects_in_either_order(self) -> None:
        for paths in (["/rows/id=1", ""], ["", "/rows/id=1"]):
            def change(tx: Transaction, paths: list[str] = paths) -> None:
                drafts = {path: tx.edit("doc", path=path) for path in paths}
                drafts[""]["rows"].insert(0, {"id": 0})
                drafts[""]["rows"][1]["a"] = 1
                drafts["/rows/id=1"]["b"] = drafts["/rows/id=1"]["a"] + 1

            self.store(doc={"rows": [{"id": 1}]})
            self.alice.state.transact(change)
            self.assertEqual(self.stored()["doc"], {"rows": [{"id": 0}, {"id": 1, "a": 1, "b": 2}]})

    def test_a_typed_draft_follows_its_item_when_the_indexes_shift(self) -> None:
        def change(tx: Transaction) -> None:
            second = tx.edit("orders", Order, path="/items/1")
            tx.remove("orders", path="/items/0")
            second.price = Decimal(5)

        self.store(orders={"items": [{"id": name} for name in "abc"]})
        self.alice.state.transact(change)
        self.assertEqual(self.stored()["orders"], {"items": [{"id": "b", "price": "5"}, {"id": "c"}]})

    def test_a_change_that_a_typed_draft_would_hide_is_refused(self) -> None:
        self.store(orders={"items": [{"id": "a"}]})
        whole = [lambda tx: tx.edit("orders", Orders)]
        others = [
            lambda tx: tx.edit("orders"), lambda tx: tx.edit("orders", path="/items"),
            lambda tx: tx.edit("orders", Order, path="/items/id=a")]
        by_path = [
            lambda tx: tx.append("orders", {"id": "b"}, path="/items"), lambda tx: tx.remove("orders", path="/items/0"),
            lambda tx: tx.set("orders", [], path="/items")]
        cases = [[*whole, each] for each in others + by_path] + [[each, *whole] for each in others]
        for number, steps in enumerate(cases):
            with self.subTest(number), self.assertRaisesRegex(ValueError, "draft"):
                self.alice.state.transact(lambda tx, steps=steps: [step(tx) for step in steps])

    def test_mistakes_are_reported_and_commit_nothing(self) -> None:
        self.store(doc={"n": 1, "rows": [{"id": 1}]})
        mistakes = [
            (TypeError, "use read and set", lambda tx: tx.edit("doc", path="/n")),
            (ValueError, "not a path", lambda tx: tx.read("doc", path="n")),
            (ValueError, "must have that id", lambda tx: tx.edit("doc", path="/rows/id=2")),
            (ValueError, "no item '5'", lambda tx: tx.set("doc", 1, path="/rows/5")),
            (TypeError, "by must be", lambda tx: tx.increment("doc", True, path="/n")),
            (TypeError, "not JSON", lambda tx: tx.edit("doc").update(n=object())),
            (InvalidDocument, "pass initial", lambda tx: tx.edit("absent", Order)),
            (InvalidDocument, "not a valid Orders", lambda tx: setattr(tx.edit("orders", Orders), "items", 1))]
        for kind, message, mistake in mistakes:
            with self.subTest(message), self.assertRaisesRegex(kind, message):
                self.alice.state.transact(lambda tx, mistake=mistake: (count(tx), mistake(tx)))
        self.assertEqual(list(self.stored()), ["doc"])

    def test_counters_and_sets_keep_their_types(self) -> None:
        self.bob.state.add("tags", "a")

        def change(tx: Transaction) -> object:
            tx.increment("counter", 2)
            tx.edit("tags")[:] = ["b"]
            return tx.read("counter")

        self.assertEqual([self.alice.state.transact(change) for _ in range(2)], [2, 4])
        readings = [self.swarm.state.read(key) for key in ("counter", "tags")]
        self.assertEqual([(each.type, each.value) for each in readings], [("counter", 4), ("set", ["b"])])

    def test_an_increment_gives_the_same_value_in_the_draft_as_at_the_hub(self) -> None:
        cases = [
            (1, 2), (1, 0.5), ("1.50", 1), ("1.50", Decimal("-0.255")), ("7", Decimal(3)),
            ("PT1M", datetime.timedelta(seconds=90))]
        self.store(doc={str(index): stored for index, (stored, _) in enumerate(cases)})

        def add(tx: Transaction) -> None:
            for index, (_, by) in enumerate(cases):
                tx.increment("doc", by, path=f"/{index}")

        drafted = self.alice.state.prepare(lambda tx: (add(tx), tx.read("doc"))[1]).result
        self.alice.state.transact(add)
        self.assertEqual(self.stored()["doc"], drafted)

    def test_random_steps_in_one_transaction_equal_the_same_steps_one_by_one(self) -> None:
        start = {"a": {"n": 1, "log": []}, "rows": [{"id": 1, "n": 0}, {"id": 2, "n": 0}]}
        steps = [
            lambda tx, key: tx.increment(key, path="/a/n"), lambda tx, key: tx.increment(key, 5, path="/rows/id=1/n"),
            lambda tx, key: tx.append(key, "x", path="/a/log"), lambda tx, key: tx.set(key, 9, path="/a/n"),
            lambda tx, key: tx.remove(key, path="/a"), lambda tx, key: tx.remove(key, path="/a/log"),
            lambda tx, key: tx.remove(key, path="/rows/id=2"), lambda tx, key: tx.edit(key, path="/a").update(m=1),
            lambda tx, key: tx.set(key, {"id": 3}, path="/rows/id=3"), lambda tx, key: tx.edit(key)["rows"].reverse(),
            lambda tx, key: tx.append(key, {"n": 7}, path="/rows"),
            *(lambda tx, key, path=path: tx.read(key, path=path)
              for path in ("", "/a", "/a/n", "/a/log/0", "/rows/1", "/rows/id=3"))]
        for seed in range(40):
            chosen = random.Random(seed).choices(steps, k=6)
            self.store(together=start, apart=start)
            results = self.alice.state.transact(lambda tx, chosen=chosen: [step(tx, "together") for step in chosen])
            expected = [self.alice.state.transact(functools.partial(step, key="apart")) for step in chosen]
            stored = self.stored()
            self.assertEqual(json.dumps([results, stored["together"]], sort_keys=True),
                             json.dumps([expected, stored["apart"]], sort_keys=True), seed)
