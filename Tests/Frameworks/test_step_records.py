"""A checkpoint's record carries the writes that led to it, and they still belong to its parent."""

import asyncio
import contextlib
import itertools
import json
import random
from unittest import mock

import pytest
from counting_graph import counting_graph
from harness import Crash, HubTestCase, crash, noise
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.checkpoint.serde.types import ERROR
from moaiflow.langgraph import StorageError, SwarmSaver
from threads import config, contents, put

LARGE = noise(40_000)


def at(id, thread="t"):
    return {"configurable": {"thread_id": thread, "checkpoint_ns": "", "checkpoint_id": id}}


async def step(saver, parent, id, tasks, thread="t", **metadata):
    """Saves the writes of a checkpoint's tasks together with its child, as a graph does."""
    checkpoint = empty_checkpoint() | {"id": id}
    await asyncio.gather(
        *(saver.aput_writes(at(parent, thread), writes, task) for task, writes in tasks.items()),
        saver.aput(at(parent, thread), checkpoint, metadata, {}))


def writes_by_id(saver, thread="t"):
    return {found.checkpoint["id"]: sorted(found.pending_writes) for found in saver.list(config(thread))}


class StepTests(HubTestCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.writer = self.async_member()
        self.saver = SwarmSaver(self.writer)

    def task_records(self):
        return [key for key in self.keys() if "/writes/" in key]

    async def three_steps(self, thread="t"):
        await step(self.saver, None, "1", {}, thread, run_id="1")
        for parent, id in ("12", "23"):
            tasks = {"a": [("n", id)], "b": [("n", LARGE if id == "2" else id)]}
            await step(self.saver, parent, id, tasks, thread, run_id=id)
        return {"3": [], "2": [("a", "n", "3"), ("b", "n", "3")], "1": [("a", "n", "2"), ("b", "n", LARGE)]}

    async def test_a_step_adds_one_key_with_three_writes(self):
        with mock.patch.object(self.writer.state, "batch", wraps=self.writer.state.batch) as batch:
            await counting_graph(self.saver, 20).ainvoke({"steps": []}, config(), durability="sync")
        for call in batch.call_args_list[-15:]:
            keys = " ".join(write["state_key"] for write in call.args[0])
            self.assertRegex(keys, r"^\S+/checkpoints/=/\S+ \S+/latest/= \S+/commits/\S+$")
        self.assertLessEqual(len(self.task_records()), 1)

    async def test_a_saver_that_continues_a_thread_stores_one_record_from_its_second_step(self):
        expected = await self.three_steps()
        saver = SwarmSaver(self.writer)
        for parent, id in ("34", "45"):
            await step(saver, parent, id, {"a": [("n", id)]})
            expected |= {parent: [("a", "n", id)], id: []}
        self.assertEqual(len(self.task_records()), 1)
        self.assertTrue(writes_by_id(SwarmSaver(self.member)) == expected)

    def test_a_put_notices_a_change_of_the_head_between_its_reads_of_the_head_and_the_counter(self):
        def upgrade():
            self.member.state.put("langgraph-checkpoints/heads/t", "format", 4)
            self.member.state.increment(*self.keys("langgraph-checkpoints/commits/"))

        stored = put(SwarmSaver(self.member), config(), 1, {})
        self.observed.state.reset(1, upgrade)
        with self.assertRaisesRegex(StorageError, "storage format 4"):
            put(SwarmSaver(self.observed), stored, 2, {})

    def test_writers_of_different_namespaces_stop_conflicting(self):
        savers = {name: SwarmSaver(self.observed) for name in "ab"}
        for id in range(1, 7):
            self.observed.state.reset()
            for name, saver in savers.items():
                put(saver, config("t", name), id, {})
        self.assertEqual(self.observed.state.calls, 2)

    async def test_checkpoints_that_sort_between_a_parent_and_its_child_hide_no_writes(self):
        await step(self.saver, None, "a-1", {})
        await step(self.saver, "a-1", "a~", {"task": [("n", 1)]})
        self.assertEqual(self.task_records(), [])
        # An older ID, and a newer one whose encoded form is smaller.
        for id in ("a-2", "a-é", "a~é"):
            await step(self.saver, "a-1", id, {})
        await step(self.saver, "a~é", "b", {"task": [("n", 2)]})
        for id, value in {"a-1": 1, "a~é": 2}.items():
            self.assertEqual(SwarmSaver(self.member).get_tuple(at(id)).pending_writes, [("task", "n", value)])

    async def test_a_prune_erases_the_carried_writes_of_deleted_checkpoints(self):
        await step(self.saver, None, "1", {})
        await step(self.saver, "1", "2", {"task": [("n", LARGE), ("n", noise(20_000, 1))]})
        await self.saver.aprune(["t"])
        self.assertLess(len(json.dumps(list(self.member.state.items()))), 2_000)

    async def test_an_interrupted_deletion_leaves_each_checkpoint_with_its_writes(self):
        saver = SwarmSaver(self.observed)
        deletions = {
            ("3",): lambda thread: saver.prune([thread]), ("1",): lambda _: saver.delete_for_runs(["2", "3"]),
            ("3", "1"): lambda _: saver.delete_for_runs(["2"])}
        with mock.patch("moaiflow.langgraph._maintenance._REMOVALS_PER_COMMIT", 2):
            for remaining, delete in deletions.items():
                for call in itertools.count():
                    thread = self.unique()
                    expected = await self.three_steps(thread)
                    self.observed.state.reset(call, crash, only_writes=True)
                    with contextlib.suppress(Crash):
                        delete(thread)
                    found = writes_by_id(SwarmSaver(self.member), thread)
                    self.assertTrue(found == {id: expected[id] for id in {*found, *remaining}}, (remaining, call))
                    await self.saver.adelete_thread(thread)
                    if not self.observed.state.was_interrupted:
                        break
                self.assertEqual(tuple(found), remaining)

    async def test_a_read_during_the_deletion_of_a_child_has_the_writes_that_it_carried(self):
        for call in itertools.count():
            thread = self.unique()
            expected = await self.three_steps(thread)
            self.observed.state.reset(call, lambda: SwarmSaver(self.member).delete_for_runs(["3"]))
            self.assertEqual(SwarmSaver(self.observed).get_tuple(at("2", thread)).pending_writes, expected["2"])
            if not self.observed.state.was_interrupted:
                break

    @pytest.mark.slow
    async def test_random_steps_match_the_reference_checkpointer(self):
        """Savers with different caches fork, repeat tasks and checkpoints, delete runs and copy the thread."""
        for seed in range(3):
            chance = random.Random(seed)
            thread = self.unique()
            reference = InMemorySaver()
            savers = [self.saver] * 4 + [SwarmSaver(self.writer), SwarmSaver(self.writer, cache_bytes=0)]
            ids = ["100"]
            for each in (self.saver, reference):
                await step(each, None, "100", {}, thread)
            for number in range(25):
                saver = chance.choice(savers)
                parent = chance.choice([max(ids)] * 2 * len(ids) + ids)
                id = str(int(max(ids)) + chance.choice([4, 4, 4, 4, 0, -1]))
                tasks = {
                    task: [(chance.choice(["n", "n", ERROR]), number)]
                    for task in chance.sample("abc", chance.randint(0, 2))}
                for each in (saver, reference):
                    await step(each, parent, id, tasks, thread, run_id=id)
                ids = sorted({*ids, id})
                if number % 6 == 5:
                    id = ids.pop(chance.randrange(1, len(ids)))
                    await saver.adelete_for_runs([id])
                    del reference.storage[thread][""][id]
                    reference.writes.pop((thread, "", id), None)
                expected = writes_by_id(reference, thread)
                id = chance.choice(ids)
                found = await chance.choice(savers).aget_tuple(at(id, thread))
                self.assertEqual(sorted(found.pending_writes), expected[id], f"seed {seed}, step {number}")
            await self.saver.acopy_thread(thread, f"{thread}-copy")
            for name in (thread, f"{thread}-copy"):
                self.assertEqual(writes_by_id(SwarmSaver(self.member), name), expected, f"seed {seed}")
                self.assertEqual(len(contents(SwarmSaver(self.member), name)), len(ids))
                await self.saver.adelete_thread(name)
