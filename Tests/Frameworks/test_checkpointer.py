"""The LangGraph checkpointer: conformance, sizes, names, costs and errors."""

import asyncio
import os
import subprocess
import uuid
from unittest import mock

import pytest
from conformance import check_conformance
from harness import HubTestCase, noise
from langgraph.checkpoint.serde.types import ERROR
from moaiflow.langgraph import StorageError, SwarmSaver
from real_hub import together
from threads import config, contents, put


class ConformanceTests(HubTestCase):
    @pytest.mark.slow
    async def test_the_official_suite_passes_with_a_member(self):
        await check_conformance(self, self.member)

    @pytest.mark.slow
    async def test_the_official_suite_passes_with_an_async_member(self):
        await check_conformance(self, self.async_member())


class CheckpointerTests(HubTestCase):
    def setUp(self):
        super().setUp()
        self.saver = SwarmSaver(self.member)

    def check_size(self, size):
        values = {"large": noise(size), "small": 1}
        stored = put(self.saver, config(), 1, values, note=noise(600_000))
        self.saver.put_writes(stored, [("large", noise(size, 1))], "task")
        self.saver.copy_thread("t", "copy")
        self.saver.delete_thread("t")
        self.assertTrue(contents(self.saver, "copy") == [(1, values, [("task", "large", noise(size, 1))])])
        self.assertTrue(self.saver.get_tuple(config("copy")).metadata == {"note": noise(600_000)})
        self.saver.delete_thread("copy")
        self.assertEqual(self.keys(), [])

    @pytest.mark.slow
    def test_checkpoints_and_writes_can_be_larger_than_a_request(self):
        # In Base64, this is more than 4 MiB.
        self.check_size(3_200_000)

    @pytest.mark.slow
    def test_checkpoints_and_writes_can_have_50_megabytes(self):
        self.check_size(50_000_000)

    def test_a_task_can_have_more_writes_than_a_batch(self):
        stored = put(self.saver, config(), 1, {})
        writes = [("channel", noise(300, number)) for number in range(2_000)]
        self.saver.put_writes(stored, writes, "task")
        self.assertTrue([write[1:] for write in self.saver.get_tuple(stored).pending_writes] == writes)

    def test_any_string_can_be_a_name(self):
        names = [
            "", "=", "a", "a/b", "a%2Fb", "a:b|c", "..", " ", "\0\n", "\u00e9", "e\u0301", "\ud800", "x" * 64, "x" * 65,
            "キー" * 50_000, "キー" * 50_000 + "!"]
        saver = SwarmSaver(self.member, "p" * 100)
        for number, name in enumerate(names):
            for place in (config(name, "n" * 64), config("t" * 64, name)):
                stored = put(saver, place, 1, {"number": number}, run_id="r" * 64)
                saver.put_writes(stored, [("number", number)], name, name)
        for number, name in enumerate(names):
            for place in (config(name, "n" * 64), config("t" * 64, name)):
                (found,) = saver.list(place)
                self.assertEqual(found.config["configurable"], place["configurable"] | {"checkpoint_id": "000001"})
                self.assertEqual(found.pending_writes, [(name, "number", number)])
        self.assertEqual(len(list(saver.list(None))), 2 * len(names))
        self.assertEqual(len(list(saver.list({"configurable": {"thread_id": "t" * 64}}))), len(names))
        saver.delete_thread("a")
        self.assertEqual(len(list(saver.list(None))), 2 * len(names) - 1)

    def test_a_thread_id_can_be_a_uuid(self):
        id = uuid.uuid4()
        put(self.saver, config(id), 1, {})
        self.assertEqual(contents(self.saver, str(id)), [(1, {}, [])])

    def check_costs(self, length):
        saver, state = SwarmSaver(self.observed), self.observed.state
        values = {"unchanged": noise(100_000), "step": 0}
        stored = put(saver, config(), 1, values)
        costs = []
        for id in range(2, length):
            state.reset()
            stored = put(saver, stored, id, values | {"step": id}, changed=["step"])
            saver.put_writes(stored, [("step", id)], "task")
            self.assertTrue(saver.get(config())["channel_values"] == values | {"step": id})
            costs.append((state.calls, state.sent, state.received))
        self.assertEqual(costs[-1][0], costs[1][0])
        self.assertLess(costs[-1][1], 4_000, "the unchanged channel was stored again")
        # Only numbers become longer.
        self.assertLess(costs[-1][2], costs[1][2] + 100)
        saver.prune(["t"])
        self.assertTrue(contents(saver) == [(id, values | {"step": id}, [("task", "step", id)])])
        # The head, the counter, the pointer, the checkpoint, its writes and one blob.
        self.assertEqual(len(self.keys()), 6)

    def test_a_step_costs_the_same_as_the_thread_grows(self):
        self.check_costs(12)

    @pytest.mark.slow
    def test_a_step_costs_the_same_after_2000_steps(self):
        self.check_costs(2_000)

    def test_a_thread_continues_after_the_journal_was_trimmed(self):
        stored = put(self.saver, config(), 1, {"text": noise(300)})
        put(self.saver, config("other"), 1, {})
        self.hub.stop()
        trim = ["swarms", "trim", self.swarm.name, "--yes", "--data", f"{self.hub.folder.name}/data"]
        try:
            subprocess.run([os.environ["MOAI_FLOW"], *trim], check=True, capture_output=True)
        finally:
            self.hub.start()
        put(self.saver, stored, 2, {"text": noise(300)}, changed=[])
        self.saver.prune(["t"])
        self.assertEqual(contents(self.saver), [(2, {"text": noise(300)}, [])])

    def test_a_put_can_be_repeated_often(self):
        stored = put(self.saver, config(), 1, {}, run_id="run")
        checkpoint = self.saver.get(stored)
        # A register accepts 64 concurrent versions.
        for _ in range(70):
            self.saver.put(config(), checkpoint, {"run_id": "run"}, {})
        self.assertEqual(contents(self.saver), [(1, {}, [])])

    def test_forks_with_equal_versions_keep_their_own_values(self):
        root = put(self.saver, config(), 1, {"text": "root"})
        checkpoint = self.saver.get(root) | {"channel_versions": {"text": 2}}
        for id in ("000003", "000002"):
            self.saver.put(root, checkpoint | {"id": id, "channel_values": {"text": id * 50}}, {}, {"text": 2})
        texts = [values["text"] for _, values, _ in contents(self.saver)]
        self.assertEqual(texts, ["000003" * 50, "000002" * 50, "root"])

    def test_a_checkpoint_can_be_replaced(self):
        put(self.saver, config(), 1, {"text": noise(300)}, run_id="old")
        put(self.saver, config(), 1, {"text": noise(300, 1)}, run_id="new")
        self.saver.delete_for_runs(["old"])
        self.assertEqual(self.saver.remove_leftovers(), 1)
        self.assertEqual(contents(self.saver), [(1, {"text": noise(300, 1)}, [])])
        self.saver.delete_for_runs(["new"])
        self.assertEqual(self.keys("langgraph-checkpoints/data/"), [])

    def test_writes_keep_their_order_and_only_special_ones_are_replaced(self):
        stored = {"configurable": {"thread_id": "t", "checkpoint_id": "000001"}}
        self.saver.put_writes(stored, [("n", number) for number in range(12)], "a", "second")
        self.saver.put_writes(stored, [("n", "kept"), (ERROR, "old")], "b", "first")
        self.saver.put_writes(stored, [("n", "ignored"), (ERROR, "new")], "b", "first")
        # The checkpoint arrives after its writes, which are too recent to count as leftovers.
        self.assertEqual(self.saver.remove_leftovers(), 0)
        put(self.saver, config(), 1, {})
        self.assertEqual([write[2] for write in contents(self.saver)[0][2]], ["new", "kept", *range(12)])

    def test_concurrent_writers_lose_nothing(self):
        def write(first):
            saver = SwarmSaver(self.swarm.join(f"writer-{first}"))
            for id in range(first, 41, 4):
                saver.put_writes(put(saver, config(), id, {"id": id}), [("id", id)], "task")

        together(*(lambda first=first: write(first) for first in range(1, 5)))
        self.assertEqual(contents(self.saver), [(id, {"id": id}, [("task", "id", id)]) for id in range(40, 0, -1)])

    def test_endless_conflicts_end_with_an_error(self):
        send = self.observed.state.batch

        def send_late(writes):
            put(self.saver, config(), 1, {})
            return send(writes)

        self.observed.state.batch = send_late
        short_retries = mock.patch("moaiflow._records.records._RETRY_SECONDS", 0.1)
        with short_retries, self.assertRaisesRegex(StorageError, "kept changing"):
            put(SwarmSaver(self.observed), config(), 2, {})

    def test_a_lower_value_limit_is_explained_and_can_be_met(self):
        self.client.create_swarm(self.swarm.name, {"limits": {"value_bytes": 1_024}})
        with self.assertRaisesRegex(StorageError, "pass the swarm's limit as value_bytes"):
            put(self.saver, config(), 1, {"text": noise(5_000)})
        self.assertEqual(self.keys(), [])
        saver = SwarmSaver(self.member, value_bytes=1_024)
        # Records of about this size move from a value to a blob.
        for id in range(1, 40):
            put(saver, config(), id, {"text": noise(5_000)}, note=noise(250 + 8 * id))
        self.assertEqual(saver.get(config())["channel_values"], {"text": noise(5_000)})

    def test_invalid_arguments_are_rejected(self):
        stored = put(self.saver, config(), 1, {})
        for message, call in {
            "prefix must have 1 to 100 bytes": lambda: SwarmSaver(self.member, "é" * 51),
            "value_bytes must be between": lambda: SwarmSaver(self.member, value_bytes=1 << 20),
            "checkpoint ID must have": lambda: put(self.saver, stored, 10 ** 65, {}),
            "strategy must be": lambda: self.saver.prune(["t"], strategy="keep_last"),
            "must be a list": lambda: self.saver.prune("test", strategy="delete"),
            "already exists": lambda: self.saver.copy_thread("other", "t"),
        }.items():
            with self.subTest(message), self.assertRaisesRegex((TypeError, ValueError), message):
                call()
        self.assertEqual(contents(self.saver), [(1, {}, [])])

    def test_a_newer_format_is_not_read_changed_or_deleted(self):
        put(self.saver, config(), 1, {})
        head = "langgraph-checkpoints/heads/t"
        self.member.state.set(head, self.member.state.value(head) | {"format": 4})
        # An upgrade is a commit.
        self.member.state.increment(*self.keys("langgraph-checkpoints/commits/"))
        before = self.keys()
        for call in (
            lambda: self.saver.get(config()), lambda: put(self.saver, config(), 2, {}),
            lambda: self.saver.delete_thread("t"), self.saver.remove_leftovers,
        ):
            with self.assertRaisesRegex(StorageError, "storage format 4.*upgrade moaiflow"):
                call()
        self.assertEqual(self.keys(), before)

    def test_damage_is_reported_and_the_thread_can_be_deleted(self):
        for part in ("/blobs/", "/d00000001-", "/d00000002-", "/checkpoints/=/000003"):
            for damage in (self.member.state.delete, lambda key: self.member.state.set(key, "AAAA")):
                stored = config()
                for id in (1, 2, 3):
                    stored = put(self.saver, stored, id, {"text": noise(2_000) + bytes(id)})
                damage(next(key for key in self.keys() if part in key))
                with self.assertRaisesRegex(StorageError, "is damaged"):
                    SwarmSaver(self.member).get(config())
                self.saver.delete_thread("t")
                self.assertEqual(self.keys(), [])

    async def test_blocking_methods_with_an_async_member_work_only_from_other_threads(self):
        saver = SwarmSaver(self.async_member())
        with self.assertRaisesRegex(RuntimeError, "use the async methods"):
            saver.get(config())
        await asyncio.to_thread(put, saver, config(), 1, {"n": 1})
        self.assertEqual((await saver.aget(config()))["channel_values"], {"n": 1})
