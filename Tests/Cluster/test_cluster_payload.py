"""The framework adapters store large data on a NATS server with the default `max_payload`."""

import asyncio
import os
import unittest

import pytest
from harness import HubTestCase, noise
from langgraph.store.base import PutOp
from moaiflow.langgraph import SwarmSaver, SwarmStore
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub
from threads import config, contents, put

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

LARGE = noise(1_100_000)


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class DefaultPayloadTests(HubTestCase):
    @classmethod
    def setUpClass(cls):
        servers = Servers(payload="1MB")
        cls.addClassCleanup(servers.close)
        os.environ.update(ENVIRONMENT)
        cls.hub = RealHub("--engine", servers.url)
        cls.addClassCleanup(cls.hub.close)
        cls.url = cls.hub.url

    def test_a_large_checkpoint_is_saved_copied_and_deleted(self):
        saver = SwarmSaver(self.member)
        put(saver, config(), 1, {"data": LARGE})
        saver.copy_thread("t", "copy")
        self.assertTrue(contents(SwarmSaver(self.member), "copy") == [(1, {"data": LARGE}, [])])
        saver.prune(["t", "copy"], strategy="delete")
        self.assertEqual(self.keys(), [])

    async def test_writes_that_are_too_large_together_are_saved_separately(self):
        first = put(SwarmSaver(self.member), config(), 1, {})
        saver = SwarmSaver(self.async_member())
        writes = [("data", noise(30_000, seed)) for seed in range(8)]
        await asyncio.gather(*(saver.aput_writes(first, writes, task) for task in "abcd"))
        self.assertEqual(len((await saver.aget_tuple(first)).pending_writes), 32)

    def test_a_large_batch_of_items_is_stored(self):
        store = SwarmStore(self.member)
        store.batch([PutOp(("a",), str(number), {"text": "x" * 1_100}) for number in range(1_000)])
        self.assertEqual(len(self.keys()), 1_000)

    async def test_a_large_transcript_is_stored(self):
        pytest.importorskip("claude_agent_sdk")
        from moaiflow.claude import SwarmSessionStore

        store = SwarmSessionStore(self.member)
        key = {"project_key": "project", "session_id": "session"}
        entries = [{"type": "user", "uuid": "1", "data": LARGE.hex()}]
        await store.append(key, entries)
        self.assertTrue(await store.load(key) == entries)

    def test_an_archive_is_replaced_and_grows_past_the_limit(self):
        pytest.importorskip("deepagents", reason="deepagents needs Python 3.11")
        from moaiflow.deepagents import SwarmBackend

        backend = SwarmBackend(self.member)
        path = "/conversation_history/session.md"
        for letter, lines in zip("abcd", (890, 890, 1_500, 1), strict=True):
            text = (letter * 999 + "\n") * lines
            self.assertIsNone(backend.write(path, text).error)
            self.assertTrue(backend.download_files([path])[0].content.decode() == text)
        self.assertEqual(self.keys(), [f"files{path}"])
