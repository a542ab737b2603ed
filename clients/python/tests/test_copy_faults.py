"""Copies under faults and at scale. async_tests/test_shared.py also runs these tests against the async client."""

import contextlib
import datetime
import os
import subprocess
import threading
import time
from unittest import mock

import pytest
from impostor import Impostor, answer
from moaiflow import EditRejected, Hub, HubError, Unreachable
from network import Network, shut_down
from real_hub import HubTests, SharedHubTests, eventually, free_ports


def append(copy, item) -> None:
    with copy.edit() as draft:
        draft.value.setdefault("log", []).append(item)


class NetworkTests(SharedHubTests):
    def remote(self, **options):
        """Returns an agent's state, which it reaches through `self.network`."""
        self.network = Network(self, self.hub.port)
        client = Hub(self.network.url, **options)
        self.addCleanup(client.close)
        return client.swarm().join("remote").state

    @pytest.mark.real_time
    def test_a_sync_lists_a_disconnected_copy_until_it_is_back(self) -> None:
        near = self.alice.state.copy("k")
        far = self.remote().copy("k")
        self.network.cut()
        append(far, "far")
        append(near, "near")
        with self.assertRaisesRegex(HubError, "quorum_not_reached"):
            self.swarm.state.sync("k", timeout_ms=300, all=True)
        report = self.swarm.state.sync("k", timeout_ms=2000, quorum=1)
        agreement = {each["copy_id"]: each["agrees"] for each in report["copies"]}
        self.assertEqual(agreement, {near.id: True, far.id: False})
        self.network.is_up = True
        self.swarm.state.sync("k", timeout_ms=30_000, all=True)
        self.assertEqual([near.value, far.value], [{"log": ["near", "far"]}] * 2)

    def test_a_dead_stream_at_the_hub_does_not_block_a_sync(self) -> None:
        copy = self.remote().copy("n", "counter")
        self.network.change()
        self.bob.state.increment("n", 7)
        report = self.swarm.state.sync("n", timeout_ms=30_000, all=True)
        self.assertEqual((report["responders"], copy.value), (["remote"], 7))

    def test_a_silent_connection_is_noticed_within_the_timeout(self) -> None:
        copy = self.remote(timeout=1).copy("k")
        self.network.silence()
        append(copy, "mine")
        self.bob.state.put("k", "n", 1)
        eventually(lambda: copy.value.get("n"), seconds=10)
        copy.flush()
        self.assertEqual(self.swarm.state.value("k"), {"log": ["mine"], "n": 1})

    def test_an_idle_connection_that_is_dead_does_not_delay_a_reconnect(self) -> None:
        copy = self.remote(timeout=600).copy("k")
        copy.flush()
        self.network.silence()
        shut_down(self.network.links[0].ends[0])
        self.bob.state.put("k", "n", 1)
        eventually(lambda: copy.value)

    def test_a_request_on_a_dead_connection_does_not_delay_a_reconnect(self) -> None:
        copy = self.remote(timeout=600).copy("k")
        copy.flush()
        self.network.silence()
        append(copy, "mine")
        eventually(lambda: self.network.dropped)
        shut_down(self.network.links[0].ends[0])
        copy.flush()
        self.assertEqual(self.swarm.state.value("k"), {"log": ["mine"]})

    def test_a_slow_close_of_an_idle_copy_does_not_drop_the_edits_of_another(self) -> None:
        state = self.remote()
        state.copy("idle")
        busy = state.copy("k")
        self.network.cut()
        append(busy, "mine")
        threading.Timer(1.5, setattr, [self.network, "is_up", True]).start()
        state._swarm.hub.close()
        self.assertEqual(self.swarm.state.value("k"), {"log": ["mine"]})

    def test_appends_count_once_across_cut_connections(self) -> None:
        copy = self.remote().copy("k")
        for number in range(200):
            append(copy, number)
            if number % 40 == 0:
                eventually(lambda: self.swarm.state.value("k"))
                self.network.cut()
                self.network.is_up = True
        copy.flush()
        self.assertEqual([copy.value, self.swarm.state.value("k")], [{"log": list(range(200))}] * 2)

    def test_a_change_that_does_not_fit_is_repaired_with_the_whole_value(self) -> None:
        self.bob.state.put("k", "n", 1)
        copy = self.alice.state.copy("k")
        copy._edits.confirmed = {"n": "corrupt"}
        with self.assertLogs("moaiflow", "WARNING"):
            self.bob.state.put("k", "n", 2)
            copy.flush()
        self.assertEqual(copy.value, {"n": 2})

    @pytest.mark.slow
    def test_traffic_depends_on_the_change_and_not_on_the_value_or_other_keys(self) -> None:
        self.bob.state.merge("k", {"items": {f"field{n}": "x" * 90 for n in range(4000)}}, base=0)
        self.bob.state.set("tags", [f"{n:090}" for n in range(1000)], type="set")
        state = self.remote()
        document = state.copy("k")
        tags = state.copy("tags", "set")
        before = self.network.bytes
        with document.edit() as draft:
            draft.value["items"]["field1"] = "y"
        self.bob.state.set("k/other", "x" * 100_000)
        self.bob.state.add("tags", "new")
        eventually(lambda: "new" in tags.value)
        document.flush()
        self.assertLess(self.network.bytes - before, 4000)

    def test_appends_do_not_resend_the_list(self) -> None:
        copy = self.remote().copy("k")
        for number in range(100):
            append(copy, f"{number:01000}")
        copy.flush()
        self.assertLess(self.network.bytes, 400_000)

    @pytest.mark.slow
    def test_threads_and_connections_do_not_grow_with_copies_or_agents(self) -> None:
        swarm = self.remote()._swarm
        first = swarm.join("agent0").state.copy("k0", "counter")
        first.flush()
        threads = set(threading.enumerate())
        copies = [swarm.join(f"agent{n % 10}").state.copy(f"k{n}", "counter") for n in range(1, 1000)]
        self.assertEqual((set(threading.enumerate()) - threads, len(self.network.links)), (set(), 2))
        self.network.cut()
        for copy in copies:
            with copy.edit() as draft:
                draft.value += 1
        self.network.is_up = True
        swarm.hub.close()
        self.assertEqual(sum(value for _, value in self.swarm.state.items()), 999)
        self.assertEqual(self.swarm.state.sync("k999", all=True)["copies"], [])
        eventually(lambda: not any(thread.name.startswith("moaiflow-copy") for thread in threading.enumerate()))

    @pytest.mark.slow
    def test_a_hundred_copies_can_write_one_field(self) -> None:
        copies = [self.swarm.join(f"agent{n}").state.copy("results", "map") for n in range(100)]
        with contextlib.ExitStack() as drafts:
            for number, copy in enumerate(copies):
                drafts.enter_context(copy.edit()).value.update({f"result{number}": number, "updated_by": number})
        self.swarm.state.sync("results", timeout_ms=60_000, all=True)
        stored = self.swarm.state.value("results")
        self.assertEqual((len(stored), [copy.value for copy in copies]), (101, [stored] * 100))
        self.assertEqual(sum(bool(copy.lost_edits) for copy in copies), 99)

    def test_a_fast_clock_decides_nothing(self) -> None:
        class FastClock(datetime.datetime):
            @classmethod
            def now(cls, tz=None):
                return super().now(tz) + datetime.timedelta(seconds=90)

        base = self.bob.state.set("k", "start").cursor
        copy = self.alice.state.copy("k", "register")
        wall_time = time.time
        with mock.patch("datetime.datetime", FastClock), mock.patch("time.time", lambda: wall_time() + 90):
            with copy.edit() as draft:
                draft.value = "earlier"
            copy.flush()
        self.bob.state.set("k", "later", base=base)
        copy.flush()
        self.assertEqual((copy.value, [loss["by"] for loss in copy.lost_edits]), ("later", ["bob"]))

    def test_an_invalid_key_fails_only_its_own_copy(self) -> None:
        copy = self.alice.state.copy("k")
        self.assertRaises(HubError, self.alice.state.copy, "x" * 10_000)
        append(copy, 1)
        copy.flush()

    def test_the_error_names_a_proxy_that_buffers_the_stream(self) -> None:
        # The response never ends, and the proxy has passed on only its head.
        head = b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n"
        for status, advice in ((200, "turn off response buffering"), (502, "pass timeout=")):
            readiness = answer(status, {})
            proxy = Impostor(lambda _method, path, readiness=readiness: readiness if path == "/readyz" else head)
            self.addCleanup(proxy.close)
            with contextlib.closing(Hub(proxy.url, patience=0, timeout=0.5)) as client:
                self.assertRaisesRegex(Unreachable, advice, client.swarm().join("ann").state.copy, "k")

    def test_a_copy_is_not_opened_without_a_hub(self) -> None:
        with contextlib.closing(Hub(f"http://127.0.0.1:{free_ports(1)[0]}", patience=0.1, timeout=600)) as client:
            self.assertRaisesRegex(Unreachable, "refused|failed", client.swarm().join("ann").state.copy, "k")


@pytest.mark.slow
class RestartTests(HubTests):
    def restore_with(self, edit) -> None:
        """Calls `edit` while the hub is down, and then restores the state from before this call."""
        backup = f"{self.hub.folder.name}/backup.sqlite"
        self.swarm.hub.backup(backup)
        self.bob.state.put("k", "forgotten", True)
        self.swarm.state.sync("k", timeout_ms=30_000, all=True)
        self.hub.kill()
        edit()
        data = f"{self.hub.folder.name}/data"
        os.rename(data, f"{data}-old")
        subprocess.run([os.environ["MOAI_FLOW"], "restore", backup, "--data", data], check=True, capture_output=True)
        self.hub.start()

    @pytest.mark.essential
    def test_a_document_continues_after_a_crash(self) -> None:
        copies = [member.state.copy("k") for member in (self.alice, self.bob)]
        append(copies[0], "before")
        self.swarm.state.sync("k", timeout_ms=30_000, all=True)
        append(copies[0], "during")
        self.hub.kill()
        append(copies[1], "offline")
        self.hub.start()
        self.swarm.state.sync("k", timeout_ms=30_000, all=True)
        self.assertEqual(copies[0].value, copies[1].value)
        self.assertEqual(sorted(copies[0].value["log"]), ["before", "during", "offline"])

    @pytest.mark.essential
    def test_an_unsent_edit_of_a_document_applies_after_a_restore(self) -> None:
        self.alice.state.merge("k", {"log": [1]}, base=0)
        copy = self.alice.state.copy("k")
        self.restore_with(lambda: append(copy, 2))
        copy.flush()
        self.assertEqual([copy.value, self.swarm.state.value("k")], [{"log": [1, 2]}] * 2)

    @pytest.mark.essential
    def test_an_unsent_removal_applies_or_is_reported_after_a_restore(self) -> None:
        def remove() -> None:
            with copy.edit() as draft:
                del draft.value["ben"]

        self.alice.state.set("k", {"ann": 1, "ben": 1}, type="map")
        copy = self.alice.state.copy("k", "map")
        self.restore_with(remove)
        with contextlib.suppress(EditRejected):
            copy.flush()
            self.assertEqual(copy.value, {"ann": 1})
