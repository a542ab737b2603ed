"""Synchronized copies. async_tests/test_shared.py also runs these tests against the async client."""

import json
import random
import subprocess
import sys
import threading
from copy import deepcopy

import pytest
from moaiflow import EditRejected, Hub, HubError, Unreachable
from real_hub import HubTests, SharedHubTests, eventually, together


def add(copy, amount) -> None:
    with copy.edit() as draft:
        draft.value += amount


def assign(copy, value) -> None:
    with copy.edit() as draft:
        draft.value = value


class CopyTests(SharedHubTests):
    def intercept(self, hook) -> None:
        """Calls `hook(path, send)` in place of each request."""
        exchange = self.swarm.hub._exchange
        self.swarm.hub._exchange = lambda *request: hook(request[1], lambda: exchange(*request))

    def disconnect(self) -> threading.Event:
        """Requests fail until the event is set."""
        connected = threading.Event()

        def hook(_path, send):
            if not connected.is_set():
                raise ConnectionResetError
            return send()

        self.intercept(hook)
        self.addCleanup(connected.set)
        return connected

    def test_an_edit_counts_once_in_repeated_syncs_and_every_copy_has_the_result(self) -> None:
        self.alice.state.increment("n", 100)
        copies = [member.state.copy("n", "counter") for member in (self.alice, self.bob, self.bob)]
        add(copies[2], 5)
        for _ in range(3):
            report = self.swarm.state.sync("n", timeout_ms=30_000)
            self.assertEqual((sorted(report["responders"]), report["result"]["value"]), (["alice", "bob"], 105))
            self.assertEqual([copy.value for copy in copies], [105] * 3)

    def test_each_type_follows_changes_and_deletions(self) -> None:
        for kind, *values in [
            ("counter", 0, 5, -2), ("set", [], [1, True], [1, {"a": 1}]), ("map", {}, {"a": 1, "b": 2}, {"a": True}),
            ("register", None, 1, True, 1.0, None, [1]), ("document", {}, {"a": [1]}, {"a": [True]}, {"a": "b\n"}),
        ]:
            self.alice.state.set(f"{kind}/other", "ignored")
            writer = self.alice.state.copy(kind, kind)
            reader = self.bob.state.copy(kind, kind)
            for value in values:
                assign(writer, value)
                eventually(lambda reader=reader, value=value: repr(reader.value) == repr(value))
            self.alice.state.delete(kind)
            reader.flush()
            self.assertEqual(reader.value, values[0])

    def test_a_draft_changes_only_what_was_edited(self) -> None:
        self.bob.state.set("config", {"a": 1, "b": 1}, type="map")
        copy = self.alice.state.copy("config", "map")
        with copy.edit() as draft:
            self.bob.state.put("config", "b", 2)
            copy.flush()
            draft.value["a"] = 2
        copy.close()
        self.assertEqual(self.swarm.state.value("config"), {"a": 2, "b": 2})
        self.assertEqual(self.swarm.state.sync("config", all=True)["copies"], [])
        self.assertRaisesRegex(RuntimeError, "closed", assign, copy, {})

    def test_offline_edits_apply_in_order(self) -> None:
        edits = {"set": [["x"], ["y"]], "map": [{"x": 1, "y": 9}, {"y": 1}], "register": [9, 5, 1]}
        copies = {kind: self.alice.state.copy(kind, kind) for kind in edits}
        connected = self.disconnect()
        for kind, values in edits.items():
            for value in values:
                assign(copies[kind], value)
        connected.set()
        for kind, values in edits.items():
            copies[kind].flush()
            self.assertEqual(copies[kind].value, values[-1])

    def test_the_value_is_frozen_but_otherwise_plain(self) -> None:
        copy = self.alice.state.copy("m", "map")
        mine = [1]
        with copy.edit() as draft:
            draft.value["a"] = mine
        mine.append(2)
        for holder in (copy, draft):
            self.assertRaisesRegex(AttributeError, "edit", setattr, holder, "value", {})
            self.assertRaisesRegex(TypeError, "edit", holder.value.update, b=1)
            self.assertRaisesRegex(TypeError, "edit", holder.value["a"].append, 2)
        deepcopy(copy.value)["a"].append(2)
        self.assertEqual((str(copy.value), json.dumps(copy.value)), ("{'a': [1]}", '{"a": [1]}'))

    def test_a_draft_of_any_kind_cannot_be_changed_after_its_block(self) -> None:
        for kind, initial in [("document", []), ("set", []), ("register", []), ("map", {"a": []})]:
            with self.subTest(kind):
                with self.alice.state.copy(kind, kind, initial=initial).edit() as draft:
                    items = draft.value["a"] if kind == "map" else draft.value
                    items.append(1)
                self.assertRaises(TypeError, items.append, 2)

    def test_invalid_and_abandoned_edits_change_nothing(self) -> None:
        for kind, *values in [
            ("counter", True, 1.5, 1 << 63), ("set", "a", list(range(10_000))), ("map", []),
            ("register", object(), float("nan"), "x" * (8 << 20)),
            ("document", {"a": [object()]}, {"a": "\ud800"}, {"a": 1 << 63}, {"a": "x" * (8 << 20)}),
        ]:
            copy = self.alice.state.copy(kind, kind)
            for value in values:
                self.assertRaises((TypeError, ValueError), assign, copy, value)
            with self.assertRaises(KeyError), copy.edit() as draft:
                draft.value = 1
                raise KeyError
            copy.close()
        self.assertEqual(list(self.swarm.state.keys()), [])

    def test_a_rejected_edit_is_undone_and_raised_once(self) -> None:
        self.swarm.hub.create_swarm("default", {"policies": [{"pattern": "n", "writers": ["bob"]}]})
        copy = self.alice.state.copy("n", "counter")
        with self.assertLogs("moaiflow", "WARNING"), self.assertRaises(EditRejected) as raised:
            add(copy, 5)
            self.swarm.state.sync("n", timeout_ms=30_000)
            copy.flush()
        self.assertEqual(raised.exception.operations, [{"op": "increment", "by": 5}])
        copy.flush()
        self.assertEqual(copy.value, 0)
        add(copy, 1)
        self.assertRaises(EditRejected, copy.close)

    def test_a_bounded_counter_accepts_edits_within_its_bounds(self) -> None:
        self.swarm.hub.create_swarm("default", {"policies": [{"pattern": "n", "crdt_type": "counter", "min": 0}]})
        copy = self.alice.state.copy("n", "counter")
        for amount in (5, -9, -2):
            add(copy, amount)
        self.assertRaisesRegex(EditRejected, "bound_exceeded", copy.flush)
        self.assertEqual(copy.value, 3)

    def test_an_edit_that_the_hub_cannot_read_does_not_block_the_others(self) -> None:
        copy = self.alice.state.copy("s", "set")
        connected = self.disconnect()
        for element in ("a", "b", json.loads("[" * 200 + "]" * 200), "c"):
            add(copy, [element])
        connected.set()
        self.assertRaises(EditRejected, copy.flush)
        self.assertEqual(copy.value, ["a", "b", "c"])

    def test_lost_responses_never_show_an_edit_twice_or_hide_it(self) -> None:
        copy = self.alice.state.copy("n", "counter")
        seen = []

        def hook(_path, send):
            response = send()
            seen.append(copy.value)
            if len(seen) % 2:
                raise ConnectionResetError
            return response

        self.intercept(hook)
        add(copy, 5)
        copy.flush()
        self.assertEqual({*seen, copy.value}, {5})

    def test_threads_edit_one_at_a_time(self) -> None:
        copy = self.bob.state.copy("totals", "map")

        def count() -> None:
            with copy.edit() as draft:
                self.swarm.status()
                draft.value["n"] = draft.value.get("n", 0) + 1

        together(*[count] * 4)
        copy.flush()
        self.assertEqual(copy.value, {"n": 4})

    def test_a_flush_that_times_out_keeps_the_edits(self) -> None:
        copy = self.alice.state.copy("n", "counter")
        connected = self.disconnect()
        self.swarm.hub.patience = 0.1
        add(copy, 1)
        self.assertRaises(Unreachable, copy.flush)
        self.swarm.hub.patience = 30
        connected.set()
        self.swarm.hub.end_waits()
        self.swarm.hub.close()
        self.assertEqual(self.swarm.state.value("n"), 1)

    def test_unsent_edits_are_limited_and_close_reports_them(self) -> None:
        copy = self.alice.state.copy("n", "counter")
        self.disconnect()
        self.swarm.hub.patience = 0.1
        for _ in range(10_000):
            add(copy, 1)
        self.assertRaisesRegex(RuntimeError, "unsent", add, copy, 1)
        self.assertEqual(copy.value, 10_000)
        self.assertRaisesRegex(Unreachable, "10000 edits", copy.close)

    def test_another_type_and_a_deleted_swarm_are_permanent_errors(self) -> None:
        retyped = self.alice.state.copy("k", "counter")
        orphan = self.alice.state.copy("n", "counter")
        self.bob.state.add("k", 1)
        self.assertRaisesRegex(HubError, "type_mismatch", self.alice.state.copy, "k", "map")
        self.assertRaisesRegex(HubError, "type_mismatch", retyped.flush)
        self.swarm.hub.delete_swarm("default")
        for call in (orphan.flush, lambda: orphan.value, lambda: add(orphan, 1)):
            self.assertRaisesRegex(HubError, "unknown_swarm", call)

    @pytest.mark.essential
    def test_concurrent_edits_count_once_across_lost_responses_and_restarts(self) -> None:
        copies = [self.swarm.join(name).state.copy("n", "counter") for name in "abc"]
        chance = random.Random(61)

        def hook(_path, send):
            response = send()
            if chance.random() < 0.2:
                raise ConnectionResetError
            return response

        self.intercept(hook)
        for _ in range(4):
            together(*(lambda copy=copy: [add(copy, 1) for _ in range(125)] for copy in copies * 2))
            chance.choice(copies).flush()
            self.hub.kill()
            self.hub.start()
        for copy in copies * 2:
            copy.flush()
        self.assertEqual([copy.value for copy in copies], [3000] * 3)


@pytest.mark.slow
class OwnHubTests(HubTests):
    def test_a_client_with_stale_reads_cannot_open_a_copy(self) -> None:
        with self.assertRaisesRegex(ValueError, "stale"):
            Hub(f"http://127.0.0.1:{self.hub.port}", consistency="stale").swarm().join("bob").state.copy("n", "counter")

    def test_a_sync_after_a_restart_waits_for_the_copies_to_reconnect(self) -> None:
        copies = [member.state.copy("n", "counter") for member in (self.alice, self.bob)]
        self.hub.stop()
        add(copies[1], 1)
        self.hub.start()
        report = self.swarm.state.sync("n", timeout_ms=30_000)
        self.assertEqual((report["asked"], [copy.value for copy in copies]), (2, [1, 1]))

    @pytest.mark.essential
    def test_a_revoked_token_stops_an_idle_copy(self) -> None:
        admin = self.hub.admin()
        token = admin.create_token("agent", agent="alice", swarm="default")
        client = type(admin)(f"http://127.0.0.1:{self.hub.port}", token=token["token"])
        self.addCleanup(client.close)
        copy = client.swarm().join("alice").state.copy("n", "counter")
        add(copy, 1)
        self.assertEqual(admin.swarm().state.sync("n", timeout_ms=30_000)["result"]["value"], 1)
        admin.revoke_token(token["id"])
        self.assertRaisesRegex(HubError, "401", eventually, lambda: copy.value is None)


UNCLOSED = """
import asyncio, multiprocessing, os, sys
from moaiflow import AsyncHub, Hub

def edit(copy):
    with copy.edit() as draft:
        draft.value += 1

def blocking(before=lambda hub: None):
    hub = Hub(sys.argv[1])
    copy = hub.swarm().join("ann").state.copy("n", "counter")
    before(hub)
    edit(copy)

async def awaiting(before=lambda hub: None):
    hub = AsyncHub(sys.argv[1])
    copy = await hub.swarm().join("ann").state.copy("n", "counter")
    before(hub)
    edit(copy)

def kill(hub):
    hub.patience = 0.2
    os.kill(int(sys.argv[2]), 9)
"""

FORKED = """
state = Hub(sys.argv[1]).swarm().join("ann").state
inherited = state.copy("n", "counter")
def child():
    try:
        edit(inherited)
    except RuntimeError:
        edit(state.copy("n", "counter"))
process = multiprocessing.get_context("fork").Process(target=child)
process.start()
process.join()
edit(inherited)
"""


class ExitTests(SharedHubTests):
    def run_program(self, last_line: str) -> str:
        arguments = [f"http://127.0.0.1:{self.hub.port}", str(self.hub.process.pid)]
        command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", UNCLOSED + last_line, *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stderr

    def test_a_forked_process_needs_its_own_copy(self) -> None:
        self.assertEqual(self.run_program(FORKED), "")
        self.assertEqual(self.swarm.state.value("n"), 2)

    def test_a_program_that_ends_without_close_delivers_its_edits(self) -> None:
        child = "multiprocessing.get_context('fork').Process(target=blocking).start()"
        self.assertEqual(self.run_program(f"{child}; asyncio.run(awaiting()); blocking()"), "")
        self.assertEqual(self.swarm.state.value("n"), 3)

    @pytest.mark.essential
    def test_a_program_that_cannot_deliver_says_so_and_ends(self) -> None:
        for line in (
            "blocking(kill)", "asyncio.run(awaiting(kill))",
            "asyncio.new_event_loop().run_until_complete(awaiting(kill))",
        ):
            self.assertIn("1 edits that may not have reached", self.run_program(line))
            self.hub.kill()
            self.hub.start()
