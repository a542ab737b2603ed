"""Seeded property tests of deltas, of the caches, and of savers that share a thread."""

import contextlib
import functools
import random
import re
import unittest

import pytest
from chats import Cipher
from harness import Crash, HubTestCase, crash, noise
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from moaiflow._core.cache import ENTRY_BYTES, Cache
from moaiflow._records.deltas import apply, difference
from moaiflow._records.mirror import Mirror
from moaiflow._records.steps import Entry
from moaiflow.langgraph import SwarmSaver
from real_hub import together
from sampling import sample
from threads import config, contents, put


def edited(chance, data):
    start = chance.randint(0, len(data))
    new = chance.choice([chance.randbytes, bytes])(chance.choice([1, 50, 4_000]))
    return chance.choice([
        data, data + new, new + data, data[:start] + new + data[start:], data[:start] + data[start + len(new):],
        data[start:] + data[:start], data + data[start:start + 500], data[:start]])


class DeltaTests(unittest.TestCase):
    def test_a_chain_of_deltas_rebuilds_every_version(self):
        for seed in range(2_000):
            chance = random.Random(seed)
            versions = [chance.randbytes(chance.choice([0, 47, 48, 20_000]))]
            deltas = []
            for _ in range(12):
                versions.append(edited(chance, edited(chance, versions[-1])))
                deltas.append(difference(*versions[-2:]))
                self.assertTrue(apply(versions[0], deltas) == versions[-1], f"seed {seed}")

    def test_a_delta_is_about_as_large_as_the_change(self):
        items = [noise(150) + noise(300, seed) for seed in range(1, 2_001)]
        for name, changed, size in [
            ("append", [b"header", *items, noise(500, 9_000)], 600),
            ("slide", [b"header", *items[100:], b"end"], 1_000),
            ("swap", items[1_000:] + items[:1_000], 1_000),
            ("prepend", [noise(100_000, 9_000), *items, b"end"], 101_000),
            ("scatter", [item + b"!" for item in items], 70_000),
        ]:
            self.assertLess(len(difference(b"".join(items), b"".join(changed))), size, name)

    def test_invalid_deltas_are_rejected(self):
        for delta in (b"short", bytes(16), difference(b"", b"text")[:-1], difference(noise(100), noise(100))):
            with self.assertRaises(ValueError):
                apply(b"base", [delta])


class CacheTests(unittest.TestCase):
    def test_the_least_recently_used_entry_is_evicted(self):
        cache = Cache(2 * (ENTRY_BYTES + 10))
        for key in "abc":
            cache.put(key, key, 10)
            cache.get("a")
        cache.put("d", "too large", 10_000)
        self.assertEqual([cache.get(key) for key in "abcd"], ["a", None, "c", None])

    def test_a_mirror_knows_exactly_the_ranges_that_it_was_given(self):
        for seed in range(100):
            chance = random.Random(seed)
            mirror = Mirror(None)
            known = set()
            for _ in range(20):
                start = chance.randrange(20)
                end = start + chance.randint(1, 4)
                self.assertEqual(mirror.between(chr(start), chr(end)) == [], known >= set(range(start, end)), seed)
                mirror.add_range(chr(start), chr(end), [])
                known.update(range(start, end))

    def test_a_mirror_accepts_commits_in_any_order_but_not_those_before_its_start(self):
        mirror = Mirror(None, commits=2)
        found = []
        for number in (1, 4, 3, 5):
            mirror.add_commit(number, f"epoch-{number}", number, [Entry("key", number, number, "")])
            found.append((mirror.commits, mirror.revision, mirror.get("key") and mirror.get("key").value))
        self.assertEqual(found, [(2, None, None), (2, None, 4), (4, None, 4), (5, 5, 5)])


class SharedThreadTests(HubTestCase):
    def check_history(self, seed):
        """Savers with different caches fork, write, prune, copy, delete and crash. A dict is the model."""
        chance = random.Random(seed)
        serde = EncryptedSerializer(Cipher()) if seed % 2 else None
        make = functools.partial(SwarmSaver, self.observed, serde=serde, value_bytes=1_024)
        savers = [make(), make(), make(cache_bytes=100_000)]
        model = {}
        parents = [(config(), noise(40_000))]
        for id in range(1, 31):
            saver = chance.choice(savers)
            parent, data = chance.choice(parents[-3:])
            data = edited(chance, data)
            match chance.randrange(12):
                case 0:
                    saver.prune(["t"])
                    model = dict(list(model.items())[-1:])
                case 1:
                    saver.delete_for_runs([str(id % 3)])
                    model = {other: stored for other, stored in model.items() if other % 3 != id % 3}
                case 2:
                    for source, target in (("t", "copy"), ("copy", "t")):
                        saver.copy_thread(source, target)
                        saver.delete_thread(source)
                case 3:
                    saver.remove_leftovers(older_than=0)
                case _:
                    sweep = functools.partial(SwarmSaver(self.member).remove_leftovers, older_than=0)
                    self.observed.state.reset(chance.randrange(8), chance.choice([crash, sweep]), only_writes=True)
                    with contextlib.suppress(Crash):
                        stored = put(saver, parent, id, {"data": data}, run_id=str(id % 3))
                        parents.append((stored, data))
                        model[id] = (id, {"data": data}, [])
                        chance.choice(savers).put_writes(stored, [("data", data + b"!")], "task")
                        model[id][2].append(("task", "data", data + b"!"))
                    self.observed.state.reset()
            if id % 3 == 0:
                for reader in (chance.choice(savers), make()):
                    self.assertTrue(contents(reader) == list(model.values())[::-1], f"seed {seed}, step {id}")
        saver.remove_leftovers(older_than=0)
        saver.copy_thread("t", "copy")
        self.assertEqual(self.deltas("t"), self.deltas("copy"), f"seed {seed} kept a delta that a copy does not need")
        saver.prune(["t"])
        self.assertTrue(contents(make()) == list(model.values())[-1:], f"seed {seed}")
        saver.prune(["t", "copy"], strategy="delete")
        self.assertEqual(self.keys(), [])

    def deltas(self, thread):
        """The depths that occur. A copy may merge equal deltas, so their number can differ."""
        return set(re.findall(r"/d(\d{8})-", " ".join(self.keys(f"langgraph-checkpoints/data/{thread}/"))))

    @pytest.mark.essential
    def test_a_random_history_matches_the_model(self):
        self.use_small_requests()
        self.check_history(0)

    @pytest.mark.slow
    @pytest.mark.timeout(2400)
    @pytest.mark.lengthy
    @pytest.mark.sampled
    def test_many_random_histories_match_the_model(self):
        self.use_small_requests()
        for seed in sample(range(1, 13)):
            self.check_history(seed)

    def test_writers_that_share_a_saver_lose_nothing_while_others_prune(self):
        saver = SwarmSaver(self.member)

        def write(namespace):
            stored = config("t", namespace)
            for id in range(1, 60):
                values = {"data": noise(5_000) + namespace.encode() * id}
                stored = put(saver, stored, id, values)
                if id % 3 == 0:
                    SwarmSaver(self.member).prune(["t"])
                for reader in (saver, SwarmSaver(self.member)):
                    self.assertTrue(reader.get(config("t", namespace))["channel_values"] == values)

        together(*(functools.partial(write, namespace) for namespace in "abc"))

    def test_a_cache_is_not_trusted_after_the_swarm_is_recreated_with_equal_revisions(self):
        saver = SwarmSaver(self.member)
        stored = put(saver, config(), 1, {"data": noise(3_000)})
        self.client.delete_swarm(self.swarm.name)
        self.client.create_swarm(self.swarm.name)
        put(SwarmSaver(self.member), config(), 1, {})
        saver.put_writes(stored, [("n", 1)], "task")
        self.assertEqual(contents(SwarmSaver(self.member)), [(1, {}, [("task", "n", 1)])])

    def test_cached_writes_are_stored_again_after_another_saver_deleted_them(self):
        saver = SwarmSaver(self.member)
        other = SwarmSaver(self.member)
        for _ in range(2):
            other.delete_thread("t")
            saver.put_writes(put(other, config(), 1, {}), [("n", 1)], "task")
            self.assertEqual(contents(other), [(1, {}, [("task", "n", 1)])])
