"""The storage and the requests that a thread needs as it grows."""

import json
import re
import sys
from pathlib import Path

import pytest
from chats import THREAD, Cipher, chat, delta_chat, take_turn, text
from harness import HubTestCase, noise
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from moaiflow._records.compression import decompress
from moaiflow.langgraph import StorageError, SwarmSaver
from real_hub import HubTests
from threads import config, put


def texts(graph):
    return [message.content for message in graph.get_state(THREAD).values["messages"]]


class GrowthTests(HubTestCase):
    def size(self):
        return len(json.dumps(list(self.member.state.items())))

    def check_growth(self, make_saver, *, is_nested=False):
        sizes = []
        for turn in range(16):
            take_turn(chat(make_saver(), 2_000, is_nested=is_nested), turn, 2_000)
            if turn % 8 == 7:
                sizes.append(self.size())
        self.assertLess(sizes[1], 2.2 * sizes[0])
        saver = SwarmSaver(self.member, serde=make_saver().serde)
        self.assertTrue(texts(chat(saver)) == [text(number, 2_000) for number in range(32)])

    def test_a_chat_grows_linearly(self):
        saver = SwarmSaver(self.member)
        self.check_growth(lambda: saver)
        before = self.size()
        saver.copy_thread("t", "copy")
        saver.delete_thread("t")
        self.assertLess(self.size(), 1.1 * before)
        saver.prune(["copy"])
        self.assertLess(self.size(), before / 2)
        self.assertEqual(len(SwarmSaver(self.member).get(config("copy"))["channel_values"]["messages"]), 32)

    @pytest.mark.slow
    def test_subgraphs_share_values_even_if_each_turn_has_a_new_saver(self):
        self.check_growth(lambda: SwarmSaver(self.member), is_nested=True)

    @pytest.mark.slow
    def test_a_chat_grows_linearly_without_a_cache(self):
        self.check_growth(lambda: SwarmSaver(self.member, cache_bytes=0))

    def test_an_encrypted_chat_grows_linearly_and_stores_no_plaintext(self):
        saver = SwarmSaver(self.member, serde=EncryptedSerializer(Cipher()))
        self.check_growth(lambda: saver)
        stored = b""
        for _, value in self.member.state.items("langgraph-checkpoints/data/"):
            stored += decompress(value) if isinstance(value, str) else value["json"].encode()
        self.assertEqual([number for number in range(32) if text(number)[100:].encode() in stored], [])

    def test_a_value_does_not_depend_on_a_previous_cipher(self):
        stored = config()
        for id, name in enumerate([None, "old", "new"], 1):
            saver = SwarmSaver(self.member, serde=name and EncryptedSerializer(Cipher(name)))
            stored = put(saver, stored, id, {"text": noise(3_000) + bytes(id)}, note="x" * 40_000)
        self.assertEqual([key for key in self.keys() if "/d00000001-" in key], [])
        self.assertEqual(len(list(saver.list(config()))), 3)
        with self.assertRaisesRegex(StorageError, "is encrypted"):
            SwarmSaver(self.member).get(config())

    def test_prune_frees_the_history_of_a_sliding_window(self):
        saver = SwarmSaver(self.member)
        stored = config()
        for id in range(1, 40):
            stored = put(saver, stored, id, {"window": [noise(2_000, seed) for seed in range(id, id + 10)]})
        self.assertLess(self.size(), 300_000)
        saver.prune(["t"])
        self.assertLess(self.size(), 60_000)


class RequestTests(HubTestCase):
    def requests(self, call, *arguments):
        self.observed.state.reset()
        call(*arguments)
        return self.observed.state.calls

    def test_each_call_takes_at_most_one_request(self):
        graph = chat(SwarmSaver(self.observed))
        counts = [self.requests(take_turn, graph, turn) for turn in range(5)]
        # A turn reads once, and stores three checkpoints and the writes of two tasks, which can share their commits.
        self.assertLessEqual(set(counts[2:]), {4, 5, 6})
        self.assertLess(self.requests(list, graph.get_state_history(THREAD)), 10)

    def check_delta_channel(self, turns):
        graph = delta_chat(SwarmSaver(self.observed))
        counts = [self.requests(take_turn, graph, turn) for turn in range(turns)]
        self.assertLessEqual(max(counts[2:]), 7)
        graph = delta_chat(SwarmSaver(self.observed))
        self.assertLess(self.requests(take_turn, graph, turns), 20)
        self.assertEqual(graph.get_state(THREAD).values["messages"], list(map(text, range(2 * turns + 2))))

    def test_a_delta_channel_takes_one_more_request(self):
        self.check_delta_channel(12)

    @pytest.mark.slow
    def test_a_delta_channel_takes_one_more_request_after_400_turns(self):
        self.check_delta_channel(400)

    @pytest.mark.slow
    def test_a_new_saver_reads_a_delta_channel_only_from_its_last_snapshot(self):
        graph = delta_chat(SwarmSaver(self.member), snapshot_frequency=5)
        for turn in range(16):
            take_turn(graph, turn)
        self.requests(delta_chat(SwarmSaver(self.observed), snapshot_frequency=5).get_state, THREAD)
        self.assertLess(self.observed.state.received, len(json.dumps(list(self.member.state.items()))) / 3)

    def test_a_saver_downloads_only_the_recent_deltas_of_a_value_that_it_has_read(self):
        writer = SwarmSaver(self.member)
        reader = SwarmSaver(self.observed)
        stored = config()
        for id in range(1, 41):
            stored = put(writer, stored, id, {"text": noise(200_000) + bytes(id)})
        self.assertEqual(self.requests(reader.get, config()), 9)
        put(writer, stored, 41, {"text": noise(200_000) + b"end"})
        self.assertEqual(self.requests(reader.get, config()), 7)
        self.assertLess(self.observed.state.received, 30_000)
        self.assertTrue(reader.get(config())["channel_values"] == {"text": noise(200_000) + b"end"})


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it reads the hub's memory use from /proc")
class FootprintTests(HubTests):
    def memory(self):
        """Excludes the pages of the binary, which grow with the code and which the system can evict."""
        status = Path(f"/proc/{self.hub.process.pid}/status").read_text()
        return 1_024 * int(re.search(r"RssAnon:\s*(\d+)", status)[1])

    def test_a_chat_of_1000_turns_takes_less_than_32_megabytes(self):
        graph = chat(SwarmSaver(self.alice))
        idle = self.memory()
        for turn in range(1_000):
            take_turn(graph, turn)
            if turn + 1 in (100, 1_000):
                memory = self.memory() - idle
                disk = sum(path.stat().st_size for path in Path(self.hub.folder.name).rglob("*"))
                print(f"{turn + 1} turns: {memory / 1e6:.1f} MB of extra memory, {disk / 1e6:.1f} MB of disk")
                self.assertLess(max(memory, disk), 32e6)
        self.hub.stop()
        self.hub.start()
        self.assertTrue(texts(chat(SwarmSaver(self.alice))) == list(map(text, range(2_000))))
        print(f"After a restart: {(self.memory() - idle) / 1e6:.1f} MB of extra memory")
        self.assertLess(self.memory() - idle, 32e6)
