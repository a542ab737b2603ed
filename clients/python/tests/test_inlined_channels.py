"""Where the LangGraph saver stores a channel's value of up to 1 KiB: inside the checkpoint, or in a blob."""

import random

import pytest

pytest.importorskip("langgraph")

# isort: split
from chats import Cipher
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from moaiflow.langgraph import SwarmSaver
from real_hub import SharedHubTests


class InliningTests(SharedHubTests):
    def store(self, versions: list[int], saver: SwarmSaver | None = None) -> None:
        """Stores a checkpoint for each version of a channel, and checks that another saver reads them all."""
        saver = saver or SwarmSaver(self.alice)
        thread = config = {"configurable": {"thread_id": "t", "checkpoint_ns": ""}}
        values = [random.Random(version).randbytes(800) for version in versions]
        for index, (version, value) in enumerate(zip(versions, values, strict=True)):
            is_new = version not in versions[:index]
            checkpoint = {
                "v": 1, "id": f"{index:06}", "ts": "", "channel_versions": {"text": version}, "versions_seen": {},
                # The next step of a graph can already have modified a value that keeps its version.
                "channel_values": {"text": value if is_new else b"modified"}}
            config = saver.put(config, checkpoint, {}, {"text": version} if is_new else {})
        stored = SwarmSaver(self.bob, serde=saver.serde).list(thread)
        self.assertEqual([each.checkpoint["channel_values"]["text"] for each in stored], values[::-1])

    def blob_count(self) -> int:
        return len([key for key in self.swarm.state.keys() if "/blobs/" in key])  # noqa: SIM118, not a dict

    def test_only_the_first_value_of_a_changing_channel_needs_a_blob(self) -> None:
        self.store([1, 2, 3, 4, 5])
        self.assertEqual(self.blob_count(), 1)

    def test_a_value_that_stops_changing_moves_to_one_blob(self) -> None:
        self.store([1, 2, *[3] * 30])
        self.assertEqual(self.blob_count(), 2)
        self.assertLess(sum(len(str(value)) for _key, value in self.swarm.state.items()), 30 * 800)

    def test_encrypted_values_stay_in_blobs(self) -> None:
        self.store([1, 2, 3, 3], SwarmSaver(self.alice, serde=EncryptedSerializer(Cipher())))
        self.assertEqual(self.blob_count(), 3)
