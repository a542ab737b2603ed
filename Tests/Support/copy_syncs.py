"""Rule 5.9: the tests of full syncs that run both on one hub and in a cluster."""

import contextlib
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "Scenarios"))

from fault_proxy import Fault, FaultProxy
from moaiflow import Hub, HubError
from real_hub import eventually

# A sync that must succeed gets a long timeout. A sync that must miss a copy waits for the whole short one.
LONG_MS = 60_000
SHORT_MS = 3_000
EXPIRY_SECONDS = 60
HOLD_A_COPY = """
import sys
from moaiflow import Hub
copy = Hub(sys.argv[1]).swarm().join("crashed").state.copy("doc")
print(copy.id, flush=True)
sys.stdin.read()
"""


def url_of(server):
    return f"http://127.0.0.1:{server.port}"


def append(copy, item):
    with copy.edit() as draft:
        draft.value["log"].append(item)


def agreement(report):
    return {copy["copy_id"]: copy["agrees"] for copy in report["copies"]}


def confirmations(proxy):
    return sum(request.line.endswith("/copies/confirm") for request in proxy.requests)


class CopySyncs:
    """A mixin for a `TestCase`. Syncs run at the first of `hubs`, and the faulty client uses the last."""

    def use(self, *hubs):
        self.hubs = hubs
        self.state = self.join("caller", hubs[0])
        self.state.merge("doc", {"log": []}, base=0)
        # The first request also waits until the hub is ready.
        eventually(lambda: self.join("reader", hubs[-1]).value("doc"))

    def closing(self, resource):
        self.addCleanup(resource.close)
        return resource

    def join(self, agent, server):
        return self.closing(Hub(url_of(server), patience=60)).swarm().join(agent).state

    def copy_behind_proxy(self, agent, *hubs):
        proxy = self.closing(FaultProxy(*(hub.port for hub in hubs)))
        copy = self.join(agent, proxy).copy("doc")
        self.addCleanup(proxy.heal)
        return copy, proxy

    def failed_sync(self, **options):
        with self.assertRaises(HubError) as raised:
            self.state.sync("doc", **options)
        self.assertEqual(raised.exception.code, "quorum_not_reached")
        return raised.exception.problem["report"]

    def assert_all_agree(self, copies, log):
        report = self.state.sync("doc", timeout_ms=LONG_MS, all=True)
        self.assertEqual([copy.value for copy in copies], [report["result"]["value"]] * len(copies))
        self.assertEqual((agreement(report), report["missing"]), ({copy.id: True for copy in copies}, []))
        self.assertCountEqual(copies[0].value["log"], log)

    def assert_missing(self, report, agent, reason):
        self.assertEqual([each["agent_id"] for each in report["missing"]], [agent])
        self.assertNotIn(agent, report["responders"])
        (copy,) = [copy for copy in report["copies"] if copy["agent_id"] == agent]
        self.assertRegex(copy["reason"], reason)

    @contextlib.contextmanager
    def sync_that_loses_a_copy(self, lose, **options):
        """Calls `lose` with the far copy's proxy once the sync has asked that copy, and before the result exists."""
        self.near, near_proxy = self.copy_behind_proxy("near", self.hubs[0])
        self.far, self.far_proxy = self.copy_behind_proxy("far", self.hubs[-1])
        near_proxy.inject(Fault("lose_request", on="/edits", times=None))
        append(self.near, "near")
        with ThreadPoolExecutor(1) as background:
            sync = background.submit(self.state.sync, "doc", **options)
            eventually(lambda: confirmations(self.far_proxy))
            self.far_proxy.inject(Fault("lose_request", times=None))
            lose(self.far_proxy)
            near_proxy.heal()
            near_proxy.disconnect()
            yield sync

    def check_a_lost_copy_is_missing(self, lose):
        with self.sync_that_loses_a_copy(lose, timeout_ms=2 * SHORT_MS, quorum=1) as sync:
            report = sync.result()
        self.assertEqual((self.near.value, self.far.value), ({"log": ["near"]}, {"log": []}))
        self.assertEqual(agreement(report), {self.near.id: True, self.far.id: False})
        self.assert_missing(report, "far", "before the timeout|disconnected")
        self.far_proxy.heal()
        self.far_proxy.disconnect()
        self.assert_all_agree([self.near, self.far], ["near"])

    def test_a_copy_whose_connection_drops_during_a_sync_is_missing(self):
        self.check_a_lost_copy_is_missing(FaultProxy.disconnect)

    @pytest.mark.slow
    def test_a_copy_whose_connection_falls_silent_during_a_sync_is_missing(self):
        self.check_a_lost_copy_is_missing(FaultProxy.silence)

    def test_a_copy_that_reconnects_during_a_sync_agrees(self):
        with self.sync_that_loses_a_copy(FaultProxy.disconnect, timeout_ms=LONG_MS, all=True) as sync:
            self.near.flush()
            self.assertFalse(sync.done())
            self.far_proxy.heal()
            report = sync.result()
        self.assertEqual([self.near.value, self.far.value], [{"log": ["near"]}] * 2)
        self.assertEqual(agreement(report), {self.near.id: True, self.far.id: True})

    def test_a_copy_that_cannot_confirm_the_result_is_missing_and_its_edit_stays(self):
        near = self.join("near", self.hubs[0]).copy("doc")
        far, proxy = self.copy_behind_proxy("far", self.hubs[-1])
        proxy.inject(Fault("respond", on="/copies/confirm", status=503, after=1, times=None))
        append(far, "far")
        report = self.failed_sync(timeout_ms=SHORT_MS, quorum=2)
        self.assertEqual(agreement(report), {near.id: True, far.id: False})
        self.assert_missing(report, "far", "did not confirm the result")
        self.assertEqual(near.value, {"log": ["far"]})
        proxy.heal()
        self.assert_all_agree([near, far], ["far"])

    def killed_copy(self):
        """Returns the ID of a copy whose process was killed."""
        command = [sys.executable, "-B", "-c", HOLD_A_COPY, url_of(self.hubs[-1])]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            copy_id = process.stdout.readline().strip()
            process.kill()
        return copy_id

    def wait_until_disconnected(self, copy_id):
        def is_disconnected():
            copies = self.state.sync("doc", timeout_ms=100, quorum=0)["copies"]
            return any(copy["copy_id"] == copy_id and "disconnected" in copy["reason"] for copy in copies)

        eventually(is_disconnected)

    @pytest.mark.slow
    def test_the_copy_of_a_killed_process_is_missing_until_it_expires(self):
        alive = self.join("alive", self.hubs[0]).copy("doc")
        started = time.monotonic()
        killed = self.killed_copy()
        self.wait_until_disconnected(killed)
        append(alive, "alive")
        for report in (self.state.sync("doc", timeout_ms=SHORT_MS), self.failed_sync(timeout_ms=SHORT_MS, all=True)):
            self.assertEqual(agreement(report), {alive.id: True, killed: False})
            self.assert_missing(report, "crashed", "disconnected")
        eventually(lambda: killed not in agreement(self.state.sync("doc", timeout_ms=SHORT_MS)), 2 * EXPIRY_SECONDS)
        self.assertGreater(time.monotonic() - started, EXPIRY_SECONDS - 1)
        self.assert_all_agree([alive], ["alive"])

    def sync_command(self, *options):
        command = [os.environ["MOAI_FLOW"], "state", "sync", "doc", "--hub", url_of(self.hubs[0]), *options]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)

    def test_state_sync_all_succeeds_if_every_copy_agrees(self):
        copies = [self.join("near", self.hubs[0]).copy("doc"), self.join("far", self.hubs[-1]).copy("doc")]
        append(copies[1], "far")
        done = self.sync_command("--all", "--json")
        self.assertEqual([copy.value for copy in copies], [{"log": ["far"]}] * 2)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(agreement(json.loads(done.stdout)), {copy.id: True for copy in copies})

    @pytest.mark.slow
    def test_state_sync_names_a_missing_copy_and_fails_only_with_all(self):
        alive = self.join("alive", self.hubs[0]).copy("doc")
        self.wait_until_disconnected(self.killed_copy())
        append(alive, "alive")
        done = self.sync_command()
        self.assertEqual(done.returncode, 0, done)
        self.assertIn('{"log": ["alive"]} (1 of 2 answered)', done.stdout)
        self.assertRegex(done.stderr, "crashed is missing.*disconnected")
        failed = self.sync_command("--all")
        self.assertEqual(failed.returncode, 1, failed)
        self.assertIn("crashed", failed.stderr)
