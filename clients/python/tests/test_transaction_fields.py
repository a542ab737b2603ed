"""`transact` sends only the changed fields of an object, with the same result as for the whole value."""

import contextlib
import copy
import json
import pickle
import random
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from moaiflow import Hub, HubError, Member, Transaction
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
