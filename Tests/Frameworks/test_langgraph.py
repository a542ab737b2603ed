"""Tests `SwarmStore` on a real hub, and compares it with LangGraph's `InMemoryStore`.

    Tools/pytest Tests/Frameworks/test_langgraph.py
"""

import contextlib
import datetime
import json
import random
import sys
import threading
import types
import unittest
from pathlib import Path
from typing import TypedDict

import pytest
from langgraph.graph import END, START, StateGraph
from langgraph.store.base import BaseStore, PutOp
from langgraph.store.memory import InMemoryStore

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "clients/python/src"))

from moaiflow.langgraph import SwarmStore
from real_hub import RealHub

SPACES = [("a",), ("a", "b"), ("a/b",), ("é", "%2F%25"), ("c", "b")]
NAMES = ["n", "text", "of", "list", "$odd"]


def made(chance, depth=2):
    """A value; of few kinds, so that two are often the same."""
    if depth and chance.random() < 0.5:
        parts = [made(chance, depth - 1) for _ in range(chance.randrange(3))]
        return chance.choice([parts, tuple(parts), dict(zip("xy", parts, strict=False))])
    return chance.choice([0, 1, 2.5, "1", "b", None, True])


def wish(chance, values):
    """A filter: often a part of a value that is there, in another form, or a comparison with it."""
    if not values or chance.random() < 0.1:
        return chance.choice([None, {}, {"n": 1}, {"none": None}])
    value = chance.choice(values)
    name = chance.choice(list(value))
    part = value[name]
    if isinstance(part, (list, tuple)):
        return {name: chance.choice([list, tuple])(part)}
    if isinstance(part, dict):
        return {name: dict(list(part.items())[:1])}
    return {name: chance.choice([part, {"$eq": part}, {"$ne": part}, {"$gte": part, "$lt": 3}, {"$gt": 0.5}])}


def expected_of(model, prefix, wanted):
    """What LangGraph's store finds. Where it fails to compare a value with a number, the item does not match."""
    found = []
    for item in model.search(prefix, limit=99):
        alone = InMemoryStore()
        alone.put(item.namespace, item.key, item.value)
        with contextlib.suppress(TypeError, ValueError):
            found += alone.search((), filter=wanted)
    return found


def plain(value):
    """As it is in JSON."""
    return json.loads(json.dumps(value))


class StoreTests(unittest.TestCase):
    def setUp(self):
        hub = RealHub()
        self.addCleanup(hub.close)
        client = hub.client
        self.addCleanup(client.close)
        self.swarm = client.swarm()
        self.store = SwarmStore(self.swarm.join("ann"))

    @pytest.mark.slow
    def test_as_the_model(self):
        """whatever is put, deleted and looked for, the answers are those of LangGraph's own store"""
        found = 0
        for seed in range(6):
            chance, model = random.Random(seed), InMemoryStore()
            store = SwarmStore(self.swarm.join("ann"), f"seed-{seed}")
            for _ in range(150):
                found += self.step(chance, store, model)
        # Most searches find something, or they say little.
        self.assertGreater(found, 300)

    def step(self, chance, store, model):
        """One thing done to both; how many items it found."""
        space, key = chance.choice(SPACES), chance.choice(["k", "k/1", "é ?", ""])
        match chance.randrange(6):
            case 0 | 1:
                value = {name: made(chance) for name in chance.sample(NAMES, 3)}
                for one in (store, model):
                    one.put(space, key, types.MappingProxyType(value) if chance.random() < 0.2 else value)
            case 2:
                for one in (store, model):
                    one.delete(space, key)
            case 3:
                got, expected = store.get(space, key), model.get(space, key)
                self.assertEqual(got and got.value, expected and plain(expected.value))
                return int(got is not None)
            case 4:
                prefix = space[:chance.randrange(len(space) + 1)]
                wanted = wish(chance, [item.value for item in model.search(prefix, limit=99)])
                got, expected = (
                    sorted((item.namespace, item.key, json.dumps(item.value, sort_keys=True)) for item in answer)
                    for answer in (store.search(prefix, filter=wanted, limit=99), expected_of(model, prefix, wanted)))
                self.assertEqual(got, expected, wanted)
                return len(got)
            case 5:
                condition = chance.choice([{}, {"prefix": ("a",)}, {"suffix": ("b",)}, {"prefix": ("*", "b")}])
                depth = chance.choice([None, 1, 2])
                # InMemoryStore still lists a namespace after its last item is deleted, so compare with a fresh copy.
                held = InMemoryStore()
                for item in model.search((), limit=999):
                    held.put(item.namespace, item.key, item.value)
                self.assertEqual(*(one.list_namespaces(**condition, max_depth=depth) for one in (store, held)))
        return 0

    @pytest.mark.slow
    def test_sizes(self):
        """what is too large is said before anything is stored; what is much is stored in several steps"""
        for space, key, value in ((("a",), "large", {"text": "x" * 600_000}), (("a",), "k" * 600_000, {"n": 1})):
            with self.assertRaisesRegex(ValueError, f"langgraph/a/{key[:100]}.* cannot be stored: .* have at most"):
                self.store.batch([PutOp(("a",), "small", {"n": 1}), PutOp(space, key, value)])
        self.assertEqual(self.store.search(()), [])
        most = {"text": "\"\n" * 131_000}
        self.store.put(("a",), "most", most)
        self.assertEqual(self.store.get(("a",), "most").value, most)
        self.store.batch([PutOp(("b",), f"{number}\"\\é", {"text": "é" * 2_500}) for number in range(1_000)])
        self.store.batch([PutOp(("c",), str(number), {"text": "x" * 500_000}) for number in range(20)])
        self.assertEqual([len(self.store.search((space,), limit=2_000)) for space in "bc"], [1_000, 20])

    def test_what_no_hub_takes_is_refused_with_its_name(self):
        """and nothing of its batch is stored, though that happens in several steps"""
        good = [PutOp(("a",), str(number), {"n": number}) for number in range(1_000)]
        deep = {}
        for _ in range(63):
            deep = {"n": deep}
        parts = [float("nan"), 1 << 63, datetime.datetime.now(), "\ud800", deep]
        for value in (["a"], "text", *({"n": part} for part in parts)):
            refused = self.assertRaisesRegex((TypeError, ValueError), "^langgraph/a/bad cannot be stored: ")
            with self.subTest(value), refused:
                self.store.batch([*good, PutOp(("a",), "bad", value)])
        self.assertEqual(self.store.search(()), [])
        self.store.put(("a",), "good", deep | {"min": -1 << 63})

    def test_the_stored_format_is_that_of_the_former_example(self):
        self.store.put(("a/b", "100%"), "k", {"n": (1, 2)})
        stored = self.swarm.state.read("langgraph/a%2Fb/100%25/k")
        self.assertEqual((stored.type, stored.value), ("register", {"n": [1, 2]}))

    def test_another_values_key(self):
        """a key that does not hold a dict is ignored"""
        self.swarm.join("bob").state.increment("langgraph/a/count")
        self.assertIsNone(self.store.get(("a",), "count"))
        self.assertEqual(self.store.search(("a",), filter={"n": 1}), [])

    def test_what_changes_during_a_search_is_found_as_it_is_then(self):
        """once, and not if it was deleted"""
        self.store.batch([PutOp(("a",), str(number), {"n": 0}) for number in range(1_000)])
        self.store.put(("a",), "last", {"n": 0})
        hub = self.swarm.hub
        ask = hub._exchange

        def disturbed(*arguments):
            answer = ask(*arguments)
            hub._exchange = ask
            self.store.batch([PutOp(("a",), "0", {"n": 1}), PutOp(("a",), "1", None)])
            return answer

        hub._exchange = disturbed
        found = [(item.key, item.value["n"]) for item in self.store.search(("a",), limit=2_000)]
        self.assertEqual(len(found), 1_000)
        self.assertEqual(dict(found), {"last": 0, "0": 1} | {str(number): 0 for number in range(2, 1_000)})

    def test_graphs_share_what_they_learn(self):
        """what an agent's graph has stored, another agent's graph finds; each item says who wrote it"""
        class State(TypedDict):
            name: str
            known: list[str]

        def learn(state: State, *, store: BaseStore) -> State:
            store.put(("people",), state["name"], {"met": True})
            return {"known": sorted(item.key for item in store.search(("people",)))}

        def graph(agent):
            builder = StateGraph(State)
            builder.add_node("learn", learn)
            builder.add_edge(START, "learn")
            builder.add_edge("learn", END)
            return builder.compile(store=SwarmStore(self.swarm.join(agent)))

        self.assertEqual(graph("ann").invoke({"name": "carl"})["known"], ["carl"])
        self.assertEqual(graph("bob").invoke({"name": "dora"})["known"], ["carl", "dora"])
        self.assertEqual(self.swarm.state.read("langgraph/people/dora").agent, "bob")

    def test_nothing_is_lost(self):
        """threads that put at once lose nothing, and a batch happens whole"""
        def put(writer):
            for number in range(20):
                self.store.batch([PutOp((writer,), f"{number}-{half}", {"n": number}) for half in range(2)])

        threads = [threading.Thread(target=put, args=(f"w{number}",)) for number in range(5)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(len(self.store.search((), limit=1000)), 200)
        log, _ = self.swarm.log(limit=1000)
        self.assertEqual(len(log), 100)
        self.store.batch([PutOp(("many",), "キー" * 40 + str(number), {"n": number}) for number in range(1500)])
        self.assertEqual(len(self.store.search(("many",), limit=2000)), 1500)


class AsynchronousTests(unittest.IsolatedAsyncioTestCase):
    setUp = StoreTests.setUp

    async def test_asynchronous(self):
        await self.store.aput(("a",), "k", {"n": 1})
        self.assertEqual((await self.store.aget(("a",), "k")).value, {"n": 1})


if __name__ == "__main__":
    unittest.main()
