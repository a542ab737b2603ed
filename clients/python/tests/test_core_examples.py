"""The examples of docs/state/ConflictResolution.md, docs/state/PlainKeys.md and docs/state/Sync.md, in Python."""

from datetime import datetime, timedelta, timezone

import pytest
from moaiflow import Discarded, StateVersion
from real_hub import SharedHubTests

NOW = datetime(2026, 1, 15, 10, tzinfo=timezone.utc)
LATER = NOW + timedelta(seconds=1)


class CoreExampleTests(SharedHubTests):
    def test_a_task_set(self) -> None:
        versions = [
            StateVersion("tasks", ["task-1", "task-2"], "alice", 1, NOW, crdt_type="set"),
            StateVersion("tasks", ["task-2", "task-3"], "bob", 1, NOW, crdt_type="set")]
        self.assertEqual(self.swarm.hub.conflicts(versions, "crdt"), ["tasks"])
        self.assertEqual(self.swarm.hub.resolve("crdt", versions).value, ["task-1", "task-2", "task-3"])

    def test_a_request_counter(self) -> None:
        def report(count: int, agent: str, version: int) -> StateVersion:
            return StateVersion("requests", count, agent, version, NOW, crdt_type="counter")

        resolve = self.swarm.hub.resolve
        total = resolve("crdt", [report(100, "alice", 1), report(150, "bob", 1)])
        self.assertEqual(total.value, 250)
        self.assertEqual(resolve("crdt", [total.version, report(100, "alice", 1)]).value, 250)
        self.assertEqual(resolve("crdt", [total.version, report(120, "alice", 2)]).value, 270)

    def test_a_configuration_map(self) -> None:
        resolve = self.swarm.hub.resolve
        edits = [
            StateVersion("config", {"timeout": 30, "retries": 3}, "alice", 1, NOW, {"alice": 1}, "map"),
            StateVersion("config", {"timeout": 60, "pool": 100}, "bob", 1, LATER, {"bob": 1}, "map")]
        newest = resolve("lww", edits)
        self.assertEqual((newest.version.timestamp, newest.discarded), (LATER, [Discarded("alice", 1, "timestamp")]))
        self.assertEqual(resolve("crdt", edits).value, {"pool": 100, "retries": 3, "timeout": 60})
        concurrent = resolve("vector", edits)
        self.assertEqual([sibling.value for sibling in concurrent.siblings], [edits[0].value])
        self.assertEqual(resolve("vector", [concurrent.version]).siblings, concurrent.siblings)
        settled = StateVersion("config", {}, "alice", 2, LATER, {"alice": 2, "bob": 1}, "map")
        self.assertEqual(resolve("vector", [concurrent.version, settled]).siblings, [])

    def test_a_dict_can_use_the_field_names_of_a_state_version(self) -> None:
        fields = {"key": "k", "value": None, "agent": "alice", "version": 1, "timestamp": NOW}
        self.assertEqual(self.swarm.hub.resolve("lww", [fields])["agent_id"], "alice")
        self.assertIsNone(self.swarm.hub.resolve("lww", [StateVersion(**fields)]).value)

    def test_edits_with_a_base(self) -> None:
        base = self.alice.state.set("config", {"timeout": 30, "retries": 3}, type="map").cursor
        self.alice.state.set("config", {"timeout": 60, "retries": 3}, base=base)
        self.bob.state.set("config", {"timeout": 30, "retries": 5}, base=base)
        self.assertEqual(self.swarm.state.value("config"), {"retries": 5, "timeout": 60})

    def test_an_agent_that_reconnects(self) -> None:
        self.alice.state.set("requests", 250, type="counter")
        cursor = self.alice.state.set("tasks", ["task-1", "task-2"], type="set").cursor
        self.alice.state.increment("requests", 5)
        self.bob.state.remove("tasks", "task-1")
        missed = self.swarm.state.changes(since=cursor, whole=True).changes
        self.assertEqual({change.key: change.value for change in missed}, {"requests": 255, "tasks": ["task-2"]})

    def test_memory_health_tasks_and_messages(self) -> None:
        self.alice.memory.store("findings", "database", "PostgreSQL 16")
        self.assertEqual(self.bob.memory.retrieve("findings", "database"), "PostgreSQL 16")
        self.alice.register()
        self.assertEqual(self.alice.heartbeat()["health"], "healthy")
        self.alice.add_task("summarize the paper")
        for lease in self.bob.claim():
            self.bob.complete(lease.token, writes=[{"state_key": "summaries", "ops": [{"op": "increment", "by": 1}]}])
            self.bob.send("alice", "The summary is ready")
        self.assertEqual([message["from"] for message in self.alice.receive()], ["bob"])

    @pytest.mark.real_time
    def test_vote_time_out_resolve_sync(self) -> None:
        revision = self.alice.state.set("config", {"timeout": 60, "retries": 5}, type="map").revision
        copy = self.bob.state.copy("config", "map")
        self.alice.register()
        self.bob.register()
        wishes = {self.alice: {"timeout": 90, "retries": 5}, self.bob: {"timeout": 120, "pool": 8}}
        proposals = [
            member.propose(
                settings, timeout_ms=2000, about={"state_key": "config", "revision": revision}, fallback="crdt",
                on_approval=[{"state_key": "config", "value": settings}])
            for member, settings in wishes.items()]
        for proposal in proposals:
            self.assertEqual(self.swarm.proposal(proposal["id"], wait_ms=60_000)["decision"], "timeout")
        self.assertEqual(self.swarm.state.sync("config", timeout_ms=30_000)["responders"], ["bob"])
        self.assertEqual(copy.value, {"pool": 8, "retries": 5, "timeout": 120})
