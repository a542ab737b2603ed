"""A store takes keys and namespaces that are longer than the hub's keys."""

from langgraph.store.memory import InMemoryStore
from moaiflow.langgraph import SwarmStore
from real_hub import SharedHubTests

LONG = "я" * 300
NAMESPACES = [("a",), ("a", LONG), ("a", LONG, "b"), ("a", LONG + "c"), ("n" * 470,), ("n" * 470, "b"), ("%" * 200,)]
NAMES = ["short", "k" * 500, "k" * 501, LONG, LONG + "1", "x" + LONG, "/%~" * 100]


def contents(store):
    return [
        (sorted((item.namespace, item.key, item.value) for item in store.search(namespace, limit=100)),
         store.list_namespaces(prefix=namespace),
         [(item := store.get(namespace, name)) and (item.namespace, item.key, item.value) for name in NAMES])
        for namespace in NAMESPACES] + [store.list_namespaces(suffix=("b",)), store.list_namespaces(max_depth=2)]


class LongKeyTests(SharedHubTests):
    def test_long_keys_behave_as_in_langgraphs_own_store(self):
        stores = SwarmStore(self.alice), InMemoryStore()
        for store in stores:
            for namespace in NAMESPACES:
                for number, name in enumerate(NAMES):
                    store.put(namespace, name, {"n": number})
                store.delete(namespace, LONG)
        self.assertEqual(*map(contents, stores))
        self.assertEqual(self.swarm.state.value("langgraph/a/" + "k" * 500), {"n": 1})

    def test_an_item_with_a_long_key_expires(self):
        store = SwarmStore(self.alice)
        store.put(("a",), LONG, {}, ttl=-1)
        store.put(("a",), LONG + "1", {}, ttl=60)
        self.assertEqual(store.sweep_ttl(), 1)
        self.assertEqual([item.key for item in store.search(("a",))], [LONG + "1"])
