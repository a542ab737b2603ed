"""The session store for the Claude Agent SDK."""

import asyncio
import contextlib
import itertools
import uuid

import pytest
from claude_agent_sdk import (
    SessionStore,
    fork_session_via_store,
    get_session_messages_from_store,
    list_sessions_from_store,
    project_key_for_directory,
    rename_session_via_store,
)
from claude_agent_sdk.testing import run_session_store_conformance
from harness import Crash, HubTestCase, crash, noise
from moaiflow.claude import StorageError, SwarmSessionStore

KEY = {"project_key": "project", "session_id": "session"}
SUBAGENT = KEY | {"subpath": "subagents/agent-1"}


def entry(id, **fields):
    return {"type": "user", "uuid": str(id), **fields}


class SessionStoreTests(HubTestCase):
    def setUp(self):
        super().setUp()
        self.store = SwarmSessionStore(self.member)

    async def check_conformance(self, member):
        # The suite silently skips the optional methods that a store lacks.
        methods = [name for name in vars(SessionStore) if not name.startswith("_")]
        self.assertIn("list_session_summaries", methods)
        self.assertEqual([name for name in methods if name not in vars(SwarmSessionStore)], [])
        await run_session_store_conformance(lambda: SwarmSessionStore(member, self.unique()))

    async def test_the_official_suite_passes_with_a_member(self):
        await self.check_conformance(self.member)

    async def test_the_official_suite_passes_with_an_async_member(self):
        await self.check_conformance(self.async_member())

    async def test_the_sdk_can_list_rename_and_fork_a_session(self):
        id = str(uuid.uuid4())
        message = entry(uuid.uuid4(), sessionId=id, parentUuid=None, message={"role": "user", "content": "Hello"})
        await self.store.append({"project_key": project_key_for_directory("/shop"), "session_id": id}, [message])
        await rename_session_via_store(self.store, id, "Greeting", directory="/shop")
        (session,) = await list_sessions_from_store(self.store, directory="/shop")
        self.assertEqual((session.session_id, session.summary, session.first_prompt), (id, "Greeting", "Hello"))
        fork = await fork_session_via_store(self.store, id, directory="/shop")
        (copy,) = await get_session_messages_from_store(self.store, fork.session_id, directory="/shop")
        self.assertEqual(copy.message, message["message"])

    @pytest.mark.slow
    async def test_an_entry_can_be_larger_than_a_request(self):
        entries = [entry(1, image=noise(3_200_000).hex()), entry(2)]
        await self.store.append(KEY, entries)
        self.assertTrue(await self.store.load(KEY) == entries)
        await self.store.delete(KEY)
        self.assertEqual(self.keys(), [])

    async def test_a_large_summary_is_replaced_without_leftovers(self):
        for number in range(2):
            await self.store.append(KEY, [entry(number, lastPrompt="x" * 600_000 + str(number))])
        (summary,) = await self.store.list_session_summaries("project")
        self.assertTrue(summary["data"]["last_prompt"] == "x" * 600_000 + "1")
        self.assertEqual(await self.store.remove_leftovers(older_than=0), 0)

    async def test_entries_survive_that_the_hub_would_reject_as_values(self):
        deep = []
        for _ in range(100):
            deep = [deep]
        entries = [entry(1, large=1 << 80, real=2.0, text="\ud800\0é", deep=deep), {"type": "x", "uuid": [1]}]
        await self.store.append(KEY, entries)
        self.assertEqual(repr(await self.store.load(KEY)), repr(entries))

    async def test_any_string_can_be_a_name(self):
        names = ["a", "a:b", "a/b", "a%3Ab", "=", "\n\ud800", "x" * 64, "キー" * 500, "キー" * 500 + "!"]
        store = SwarmSessionStore(self.member, "p" * 100)
        for name in names:
            await store.append({"project_key": name, "session_id": name}, [entry(name)])
            await store.append({"project_key": name, "session_id": name, "subpath": name}, [entry(1)])
        for name in names:
            key = {"project_key": name, "session_id": name}
            self.assertEqual(await store.load(key), [entry(name)])
            self.assertEqual([session["session_id"] for session in await store.list_sessions(name)], [name])
            self.assertEqual(await store.list_subkeys(key), [name])
            await store.delete(key)
        self.assertEqual(self.keys(), [])

    async def test_an_empty_subpath_does_not_delete_the_session(self):
        await self.store.append(KEY, [entry(1)])
        with self.assertRaisesRegex(ValueError, "subpath must not be empty"):
            await self.store.delete(KEY | {"subpath": ""})
        self.assertEqual(await self.store.load(KEY), [entry(1)])

    async def check_costs(self, length):
        store, state = SwarmSessionStore(self.observed), self.observed.state
        costs = []
        for number in range(length):
            state.reset()
            await store.append(KEY, [entry(number)])
            costs.append((state.calls, state.sent + state.received))
        self.assertEqual(costs[-1][0], costs[1][0])
        # Only numbers become longer.
        self.assertLess(costs[-1][1], costs[1][1] + 50)
        state.reset()
        self.assertEqual(await store.load(KEY), [entry(number) for number in range(length)])
        self.assertLess(state.calls, 10)

    async def test_an_append_costs_the_same_as_the_session_grows(self):
        await self.check_costs(30)

    @pytest.mark.slow
    async def test_an_append_costs_the_same_after_5000_appends(self):
        await self.check_costs(5_000)

    async def test_concurrent_appends_of_one_store_keep_call_order(self):
        for store in (self.store, SwarmSessionStore(self.async_member(), "async")):
            await asyncio.gather(*(store.append(KEY, [entry(number)]) for number in range(20)))
            self.assertEqual(await store.load(KEY), [entry(number) for number in range(20)])

    async def test_concurrent_appends_of_several_stores_lose_nothing(self):
        async def write(name):
            store = SwarmSessionStore(self.swarm.join(name))
            for number in range(10):
                await store.append(KEY, [entry(f"{name}{number}", customTitle=f"{name}{number}")])

        await asyncio.gather(*map(write, "abcd"))
        ids = [found["uuid"] for found in await self.store.load(KEY)]
        for name in "abcd":
            self.assertEqual([id for id in ids if id[0] == name], [f"{name}{number}" for number in range(10)])
        (summary,) = await self.store.list_session_summaries("project")
        self.assertEqual(summary["data"]["custom_title"], ids[-1])

    async def test_a_retried_append_stores_nothing(self):
        batch = [entry(1), {"type": "custom-title", "customTitle": "old"}]
        await self.store.append(KEY, batch)
        await self.store.append(KEY, [entry(2)])
        before = self.swarm.status()["cursor"]
        await SwarmSessionStore(self.observed).append(KEY, batch)
        self.assertEqual(self.swarm.status()["cursor"], before)
        self.assertEqual(await self.store.load(KEY), [*batch, entry(2)])

    async def test_only_entries_with_a_uuid_are_deduplicated(self):
        tag = {"type": "tag", "tag": "urgent"}
        for batch in ([entry(1), entry(2)], [tag], [tag], [entry(2, text="new"), entry(3)]):
            await self.store.append(KEY, batch)
        self.assertEqual(await self.store.load(KEY), [entry(1), entry(2, text="new"), tag, tag, entry(3)])

    async def test_a_missing_batch_is_reported(self):
        await self.store.append(KEY, [entry(1)])
        self.member.state.delete(next(key for key in self.keys() if "/batches/" in key))
        with self.assertRaisesRegex(StorageError, "batch 0 is missing"):
            await self.store.load(KEY)


class FaultTests(HubTestCase):
    LARGE = (entry(2, text=noise(6_000).hex()), {"type": "tag"})

    async def interruptions(self, operation, interruption):
        """Interrupts the operation before each request in turn. Yields another client's store and the result."""
        self.use_small_requests()
        for call in itertools.count():
            prefix = self.unique()
            store = SwarmSessionStore(self.observed, prefix, value_bytes=1_024)
            other = SwarmSessionStore(self.member, prefix, value_bytes=1_024)
            for key in (KEY, SUBAGENT):
                await other.append(key, [entry(1)])
            # The interruption runs in a worker thread.
            self.observed.state.reset(call, lambda other=other: asyncio.run(interruption(other)))
            result = None
            with contextlib.suppress(Crash):
                result = await operation(store)
            if not self.observed.state.was_interrupted:
                self.assertGreater(call, 2)
                await other.delete(KEY)
                return
            yield other, result

    def append(self, store):
        return store.append(KEY, list(self.LARGE))

    @pytest.mark.essential
    async def test_a_crashed_append_is_invisible_and_can_be_retried(self):
        leftovers = 0
        async for store, _ in self.interruptions(self.append, lambda other: crash()):
            self.assertEqual(await store.load(KEY), [entry(1)])
            await self.append(store)
            self.assertEqual(await store.remove_leftovers(), 0)
            leftovers += await store.remove_leftovers(older_than=0)
            self.assertEqual(await store.load(KEY), [entry(1), *self.LARGE])
        self.assertGreater(leftovers, 0)

    @pytest.mark.essential
    async def test_a_crashed_deletion_can_be_retried(self):
        async for store, _ in self.interruptions(lambda store: store.delete(KEY), lambda other: crash()):
            found = [await store.load(key) for key in (KEY, SUBAGENT)]
            self.assertIn(found, ([[entry(1)], [entry(1)]], [[entry(1)], None], [None, None]))
            await store.delete(KEY)
        self.assertEqual(self.keys(), [])

    async def test_a_retry_that_overtakes_its_append_is_stored_once(self):
        async for store, _ in self.interruptions(self.append, self.append):
            self.assertEqual(await store.load(KEY), [entry(1), *self.LARGE])

    async def test_an_append_during_a_deletion_is_whole(self):
        async for store, _ in self.interruptions(self.append, lambda other: other.delete(KEY)):
            self.assertEqual(await store.load(KEY), list(self.LARGE))

    async def test_a_load_during_a_deletion_returns_all_or_nothing(self):
        async for _, found in self.interruptions(lambda store: store.load(KEY), lambda other: other.delete(KEY)):
            self.assertIn(found, ([entry(1)], None))
