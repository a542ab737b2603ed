"""Crashes each operation of the checkpointer before each of its requests, and runs other operations there."""

import contextlib
import itertools
from unittest import mock

import pytest
from harness import Crash, HubTestCase, crash, noise
from moaiflow.langgraph import SwarmSaver
from threads import config, contents, put

pytestmark = pytest.mark.essential

SHARED = noise(300)
LARGE = noise(5_000, 1)


def at(id):
    return {"configurable": {"thread_id": "t", "checkpoint_ns": "", "checkpoint_id": f"{id:06}"}}


def values(id):
    """Each `own` is a delta from the previous value. The third delta needs several requests."""
    return {"shared": SHARED, "own": bytes(3_000) + (LARGE if id == 3 else noise(100, id))}


def create(saver):
    put(saver, config(), 1, values(1), run_id="first")
    saver.put_writes(at(1), [("n", 1)], "task")
    put(saver, at(1), 2, values(2), changed=["own"], run_id="second")


ONE, TWO, THREE = (1, values(1), [("task", "n", 1)]), (2, values(2), []), (3, values(3), [])

# Each operation, and what it does to the list of a thread's checkpoints.
OPERATIONS = {
    "put": (lambda saver: put(saver, at(2), 3, values(3), changed=["own"]), lambda old: [THREE, *old]),
    "prune": (lambda saver: saver.prune(["t"]), lambda old: old[:1]),
    "delete_for_runs": (lambda saver: saver.delete_for_runs(["second"]), lambda old: [x for x in old if x != TWO]),
    "delete_thread": (lambda saver: saver.delete_thread("t"), lambda old: []),
    "remove_leftovers": (lambda saver: saver.remove_leftovers(older_than=0), lambda old: old),
}
PUT, PRUNE = OPERATIONS["put"][0], OPERATIONS["prune"][0]


class FaultTests(HubTestCase):
    def setUp(self):
        super().setUp()
        self.use_small_requests()
        patch = mock.patch("moaiflow.langgraph._maintenance._REMOVALS_PER_COMMIT", 2)
        patch.start()
        self.addCleanup(patch.stop)

    def interruptions(self, operation, interruption, only_writes=False):
        """Interrupts the operation before each request in turn. Yields a saver without cached data, and the result."""
        for call in itertools.count():
            self.prefix = self.unique()
            saver = SwarmSaver(self.observed, self.prefix, value_bytes=1_024)
            other = SwarmSaver(self.member, self.prefix, value_bytes=1_024)
            self.observed.state.reset()
            # Both savers have the thread in their caches.
            create(saver)
            other.get(config())
            self.observed.state.reset(call, lambda other=other: interruption(other), only_writes)
            result = None
            with contextlib.suppress(Crash):
                result = operation(saver)
            if not self.observed.state.was_interrupted:
                self.assertGreater(call, 0)
                return
            yield SwarmSaver(self.member, self.prefix, value_bytes=1_024), result

    def check_crashes(self, operation, allowed, thread="t"):
        """Each crash must leave an allowed state. After a cleanup, it must have as many keys as without a crash."""
        key_counts = {}
        leftovers = 0
        for saver, _ in self.interruptions(operation, lambda other: crash(), only_writes=True):
            found = contents(saver, thread)
            self.assertTrue(found in allowed, [id for id, _, _ in found])
            leftovers += saver.remove_leftovers(older_than=0)
            self.assertTrue(contents(saver, thread) == found)
            count = len(self.keys(self.prefix + "/"))
            self.assertEqual(key_counts.setdefault(allowed.index(found), count), count)
            saver.prune(["t", "copy"], strategy="delete")
            self.assertEqual(self.keys(self.prefix + "/"), [])
        self.assertGreater(leftovers, 0)

    def test_a_crashed_put_is_invisible(self):
        self.check_crashes(PUT, [[TWO, ONE]])

    def test_crashed_writes_are_invisible(self):
        self.check_crashes(lambda saver: saver.put_writes(at(2), [("n", 1), ("n", LARGE)], "task"), [[TWO, ONE]])

    def test_a_crashed_copy_is_invisible(self):
        self.check_crashes(lambda saver: saver.copy_thread("t", "copy"), [[]], thread="copy")

    def test_a_crashed_deletion_leaves_all_or_nothing(self):
        self.check_crashes(OPERATIONS["delete_thread"][0], [[TWO, ONE], []])

    def test_a_crashed_prune_leaves_whole_checkpoints(self):
        self.check_crashes(PRUNE, [[TWO, ONE], [TWO]])

    def test_a_crashed_deletion_of_runs_leaves_the_oldest_checkpoints(self):
        self.check_crashes(lambda saver: saver.delete_for_runs(["first", "second"]), [[TWO, ONE], [ONE], []])

    def test_a_recent_upload_is_not_a_leftover(self):
        removed = []
        for saver, _ in self.interruptions(PUT, lambda other: removed.append(other.remove_leftovers())):
            self.assertTrue(contents(saver) == [THREE, TWO, ONE])
        self.assertEqual(set(removed), {0})

    def check_race(self, first, second):
        """The outcome must be that of running the two operations in some order."""
        (run_first, apply_first), (run_second, apply_second) = OPERATIONS[first], OPERATIONS[second]
        allowed = [apply_first(apply_second([TWO, ONE])), apply_second(apply_first([TWO, ONE]))]
        for saver, _ in self.interruptions(run_first, run_second):
            found = contents(saver)
            self.assertTrue(found in allowed, f"{second} during {first} left {[id for id, _, _ in found]}")

    def test_deletions_during_a_put_leave_it_whole(self):
        for name in ("delete_thread", "remove_leftovers"):
            self.check_race("put", name)

    def test_a_fork_keeps_its_values_when_its_parent_is_pruned_meanwhile(self):
        for saver, _ in self.interruptions(lambda saver: put(saver, at(1), 3, values(1), changed=[]), PRUNE):
            self.assertTrue(contents(saver) == [(3, values(1), []), TWO])

    def test_a_put_during_deletions_stays_whole(self):
        for name in ("prune", "delete_for_runs", "delete_thread"):
            self.check_race(name, "put")

    def test_all_pairs_of_operations(self):
        for first, second in itertools.product(OPERATIONS, repeat=2):
            if (first, second) != ("put", "put"):
                self.check_race(first, second)

    def test_a_read_during_a_deletion_returns_all_or_nothing(self):
        def read(saver):
            return SwarmSaver(self.observed, self.prefix).get_tuple(at(1))

        for _, found in self.interruptions(read, PRUNE):
            self.assertTrue(found is None or (1, found.checkpoint["channel_values"], found.pending_writes) == ONE)

    def test_a_copy_during_a_prune_is_whole(self):
        for saver, _ in self.interruptions(lambda saver: saver.copy_thread("t", "copy"), PRUNE):
            self.assertTrue(contents(saver, "copy") in ([TWO, ONE], [TWO]))
