"""A transaction sends only the changed parts of an object, with the same result as for the whole value."""

import contextlib
import copy
import json
import pickle
import random
import unittest.mock
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from moaiflow import Hub, HubError, Lease, Member, Transaction
from real_hub import SharedHubTests
from relay import Relay, applying_once

NAMES = ["sum", "set", "last", "whole", "keyed", "", "-", "0", "id=1", "a/b~", "é"]
RULES = {"/sum": "sum", "/set": "set", "/last": "last", "/whole": "whole", "/keyed": {"key": "id"}}
VALUES = [
    None, True, 1, 1.0, 0.0, -0.0, 7, "1.5", "a\nb\n", [], [1, 1], [2, 1], [{"id": 1}], [{"id": 1}, {"id": 1}], {},
    {"n": 1}, {"n": True},
]


def updating(key: str, fields: dict[Any, Any], removed: tuple[str, ...] = ()) -> Callable[[Transaction], None]:
    def function(tx: Transaction) -> None:
        draft = tx.edit(key)
        for name in removed:
            draft.pop(name, None)
        draft.update(copy.deepcopy(fields))

    return function


class FieldTests(SharedHubTests):
    def member_behind(self, relay: Relay) -> Member:
        hub = Hub(relay.url, patience=5)
        self.addCleanup(hub.close)
        return hub.swarm().join("alice")

    def sent_write(self, function: Callable[[Transaction], None]) -> dict[str, Any] | None:
        relay = Relay(self, self.hub.port)
        self.member_behind(relay).state.transact(function)
        return next((body["writes"][0] for body in relay.bodies("batch")), None)

    def test_only_changed_fields_are_sent(self) -> None:
        self.alice.state.merge("doc", {"same": [1], "n": 1, "old": 1})
        self.assertEqual(self.sent_write(updating("doc", {"n": True, "a/b": Decimal(2)}, ("old",))), {
            "state_key": "doc",
            "edits": [
                {"op": "set", "path": "/n", "value": True}, {"op": "set", "path": "/a~1b", "value": "2"},
                {"op": "remove", "path": "/old"}]})
        self.assertIsNone(self.sent_write(updating("doc", {"same": (1,), "a/b": Decimal(2)})))

    def test_many_fields_and_names_that_are_not_strings_send_the_whole_value(self) -> None:
        self.alice.state.merge("doc", {"n": 1})
        for fields in ({1: 1}, {f"field{number}": 1 for number in range(17)}):
            self.assertIn("merge", self.sent_write(updating("doc", fields)) or {})

    def test_only_the_changed_parts_of_a_large_field_are_sent(self) -> None:
        self.alice.state.merge("doc", {"report": {"items": [{"n": 0}] * 5000, "old": 1}})

        def change(tx: Transaction) -> None:
            report = tx.edit("doc")["report"]
            report["items"][7]["n"] = 1
            report["items"].append({"n": 2})
            del report["old"]

        self.assertEqual(self.sent_write(change), {
            "state_key": "doc",
            "edits": [
                {"op": "set", "path": "/report/items/7", "value": {"n": 1}},
                {"op": "append", "path": "/report/items", "value": {"n": 2}}, {"op": "remove", "path": "/report/old"}]})

    def test_every_commit_can_change_a_document_that_is_larger_than_a_request(self) -> None:
        self.alice.state.merge("doc", {"report": {"text": "x" * 5_000_000, "n": 0}})

        def count(tx: Transaction) -> None:
            tx.edit("doc")["report"]["n"] += 1

        def handler(task: Lease) -> Callable[[Transaction], None]:
            task.step("count", lambda: count)
            return count

        self.alice.state.transact(count)
        self.alice.add_task("count", max_attempts=1)
        self.alice.work(handler, until_empty=True)
        self.assertEqual(self.alice.state.transact(lambda tx: tx.read("doc", path="/report/n")), 3)

    @unittest.mock.patch("moaiflow._transactions.field_writes._LARGE_PART_BYTES", 0)
    def test_random_nested_changes_store_the_draft(self) -> None:
        self.swarm.set_policy({"pattern": "ruled", "merge": RULES})
        generator = random.Random(2)

        def changed(value: Any, depth: int) -> Any:
            if depth > 0 and isinstance(value, dict):
                name = generator.choice([*value, generator.choice(NAMES)])
                if name in value and generator.random() < 0.1:
                    return {other: item for other, item in value.items() if other != name}
                return value | {name: changed(value.get(name), depth - 1)}
            if depth > 0 and isinstance(value, list) and value:
                index = generator.randrange(len(value) + 1)
                return [*value[:index], changed([*value, None][index], depth - 1), *value[index + 1:]]
            return copy.deepcopy(generator.choice([each for each in VALUES if repr(each) != "-0.0"]))

        for key in ("plain", "ruled"):
            value = {"keyed": [{"id": 1}, {"id": 2}], "set": [1, 2], "sum": {"n": 1}, "whole": {"n": [1]}}
            self.alice.state.merge(key, value)
            for _ in range(200):
                draft = changed(value, generator.randrange(2, 6))
                with contextlib.suppress(HubError):
                    self.alice.state.transact(updating(key, draft, tuple(value)))
                    value = draft
                stored = self.swarm.state.read(key).value
                self.assertEqual(json.dumps(stored, sort_keys=True), json.dumps(value, sort_keys=True))

    def test_a_prepared_change_has_the_whole_value(self) -> None:
        self.alice.state.merge("doc", {"same": 1, "n": 1})
        [write] = self.alice.state.prepare(updating("doc", {"n": 2})).writes
        self.assertEqual(write, {"state_key": "doc", "merge": {"same": 1, "n": 2}})
        self.assertNotIn(b"moaiflow", pickle.dumps(write))

    def test_random_changes_have_the_results_of_whole_values(self) -> None:
        self.swarm.set_policy({"pattern": "ruled/**", "merge": RULES})
        generator = random.Random(1)
        for prefix, create in (("map", "merge"), ("register", "set"), ("ruled", "merge")):
            keys = edited, replaced = f"{prefix}/edited", f"{prefix}/replaced"
            for key in keys:
                getattr(self.alice.state, create)(key, {"sum": 1})
            for _ in range(150):
                fields = {name: generator.choice(VALUES) for name in generator.sample(NAMES, generator.randrange(4))}
                removed = tuple(generator.sample(NAMES, generator.randrange(3)))
                with contextlib.suppress(HubError):
                    self.alice.state.transact(updating(edited, fields, removed))
                change = self.alice.state.prepare(updating(replaced, fields, removed))
                if change.writes:
                    with contextlib.suppress(HubError):
                        self.alice.state.batch(change.writes, checks=change.checks)
                readings = [self.swarm.state.read(key) for key in keys]
                first, second = (json.dumps([each.value, each.version, each.type]) for each in readings if each)
                self.assertEqual(first, second, (prefix, fields, removed))

    def test_a_rejection_is_that_of_the_whole_value(self) -> None:
        self.swarm.hub.create_swarm("small", {"limits": {"value_bytes": 2000}})
        state = self.swarm.hub.swarm("small").join("alice").state
        state.merge("doc", {"same": "x" * 1500})
        for value in ("x" * 1000, "x" * 3000, 2**70, json.loads("[" * 130 + "]" * 130)):
            change = state.prepare(updating("doc", {"n": value}))
            with self.assertRaises(HubError) as whole:
                state.batch(change.writes, checks=change.checks)
            with self.assertRaises(HubError) as edited:
                state.transact(updating("doc", {"n": value}))
            self.assertEqual(edited.exception.problem, whole.exception.problem)

    def test_edits_that_may_have_been_applied_are_not_sent_again_as_a_whole_value(self) -> None:
        self.alice.state.merge("doc", {"n": 1})
        commit = applying_once(413, {"code": "too_large"})
        relay = Relay(
            self, self.hub.port,
            lambda path, body, forward: commit(path, body, forward) if "writes" in body else forward())
        with self.assertRaisesRegex(HubError, "may have been applied"):
            self.member_behind(relay).state.transact(updating("doc", {"n": 2}))
        self.assertEqual(["edits" in body["writes"][0] for body in relay.bodies("batch")], [True, True])
