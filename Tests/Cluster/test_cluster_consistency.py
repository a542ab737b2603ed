r"""What clients read from hubs that are cut off or frozen (rules §10.2, §10.3): `make cluster`.

    Tools/pytest Tests/Cluster/test_cluster_consistency.py
"""

import concurrent.futures
import json
import os
import signal
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

import pytest
from moaiflow import Hub, HubError, Unreachable
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually
from wire import Wire

pytestmark = pytest.mark.real_time

# The failover target is 5 s. The tests allow for a busy machine, and still fail for the 26 to 30 s of a timeout.
FAILOVER_SECONDS = 10


def url(*hubs):
    return ",".join(f"http://127.0.0.1:{hub.port}" for hub in hubs)


def get(hub, path, headers=None):
    """Returns the status, the headers and the body."""
    request = urllib.request.Request(url(hub) + path, headers=headers or {})
    try:
        with urllib.request.urlopen(request, timeout=30) as response:
            return response.status, response.headers, json.load(response)
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.headers, json.load(error)


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class Cluster(unittest.TestCase):
    """Two hubs. The tests can cut `far` off from the servers."""

    server_count = 1

    def setUp(self):
        os.environ.update(ENVIRONMENT)
        self.servers = Servers(self.server_count, wired=self.server_count > 1)
        self.addCleanup(self.servers.close)
        self.near = self.hub("nats://" + ",".join(f"127.0.0.1:{port}" for port in self.servers.ports[:2]))
        self.wire = Wire(self.servers.ports[-1])
        self.far = self.hub(f"nats://127.0.0.1:{self.wire.port}")
        self.addCleanup(self.wire.close)
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.ann = self.client(self.near).swarm().join("ann")
        self.ann.state.set("deploy", "allowed")
        eventually(lambda: self.client(self.far).swarm().state.value("deploy"))

    def enterContext(self, manager):
        """Python 3.10 lacks this method."""
        self.addCleanup(manager.__exit__, None, None, None)
        return manager.__enter__()

    def hub(self, engine):
        hub = RealHub("--engine", engine)
        self.addCleanup(hub.close)
        # A hub that is still starting also responds with 503, which a test would mistake for a cut-off.
        eventually(lambda: get(hub, "/readyz")[0] == 200)
        return hub

    def client(self, *hubs, **options):
        client = Hub(url(*hubs), **options)
        self.addCleanup(client.close)
        return client

    def freeze(self, hub):
        hub.process.send_signal(signal.SIGSTOP)
        self.addCleanup(hub.process.send_signal, signal.SIGCONT)

    def environment(self, *hubs):
        return {"PATH": os.environ["PATH"], "HOME": self.folder, "MOAI_FLOW_HUB": url(*hubs)}

    def command(self, hubs, *arguments, stdin="", **variables):
        return subprocess.run(
            [os.path.abspath(os.environ["MOAI_FLOW"]), *arguments], env=self.environment(*hubs) | variables,
            input=stdin, cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)

    def timed(self, call):
        began = time.monotonic()
        result = call()
        self.assertLess(time.monotonic() - began, FAILOVER_SECONDS)
        return result

    def wait_until_cut_off(self):
        eventually(lambda: get(self.far, "/readyz")[0] == 503, FAILOVER_SECONDS)


class CutOffHub(Cluster):
    def test_it_refuses_everything_except_stale_reads_and_then_recovers(self):
        self.wire.is_cut.set()
        self.ann.state.set("deploy", "forbidden")
        self.wait_until_cut_off()
        for path in ["/v1/swarms", "/v1/tokens", "/v1/swarms/default/state/deploy", "/v1/swarms/default/reservations"]:
            status, _, body = get(self.far, path)
            self.assertEqual((status, body["code"]), (503, "not_ready"), path)
        self.assertEqual(get(self.far, "/healthz")[0], 200)
        with self.assertRaises(HubError) as refused:
            self.client(self.far, patience=0).backup(self.folder + "/backup.sqlite")
        self.assertEqual(refused.exception.status, 503)

        stale = self.client(self.far, consistency="stale")
        self.assertEqual(stale.swarm().state.value("deploy"), "allowed")
        self.assertGreater(stale.staleness, 3)
        done = self.command([self.far], "state", "get", "deploy", MOAI_FLOW_CONSISTENCY="stale")
        self.assertIn("allowed", done.stdout)
        self.assertIn("stale", done.stderr)
        eventually(lambda: "cannot reach a majority" in self.far.log)

        self.wire.is_cut.clear()
        self.assertEqual(self.client(self.far).swarm().state.value("deploy"), "forbidden")
        self.assertEqual((stale.swarm().state.value("deploy"), stale.staleness), ("forbidden", None))

    @pytest.mark.slow
    def test_waiting_clients_move_to_another_hub(self):
        def member(name):
            return self.client(self.far, self.near).swarm().join(name)

        member("reader").register()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waits = [
                pool.submit(lambda: member("worker").claim(wait_ms=60_000)),
                pool.submit(lambda: member("reader").receive(wait_ms=60_000)),
                pool.submit(lambda: next(b for b in member("follower").state.follow(prefix="news") if b.changes)),
            ]
            eventually(lambda: self.far.metric("moai_flow_waits") == 2 and self.far.metric("moai_flow_streams") == 1)
            self.wire.is_cut.set()
            self.ann.add_task("urgent")
            self.ann.send("reader", "stop")
            self.ann.state.set("news", 1)
            self.assertTrue(all(wait.result(FAILOVER_SECONDS) for wait in waits))

    def test_it_does_not_refuse_valid_calls_before_it_notices(self):
        bob = self.client(self.near).swarm().join("bob")
        self.ann.register()
        freed = bob.lock("free.txt", lease_ms=600_000)
        eventually(lambda: self.client(self.far).swarm().reservations())
        self.wire.is_cut.set()
        bob.unlock(freed["token"])
        bob.register()
        proposal = self.ann.propose("plan", electorate=["ann"], timeout_ms=600_000)["id"]
        written = self.ann.state.set("k", 1)
        calls = [
            lambda ann: ann.lock("free.txt", lease_ms=9_000)["token"],
            lambda ann: ann.vote(proposal, "for")["decision"],
            lambda ann: ann.swarm.join("bob").heartbeat()["health"],
            lambda ann: ann.state.set("k", 2, if_revision=written.revision).revision,
        ]
        with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
            results = pool.map(lambda call: call(self.client(self.far, self.near).swarm().join("ann")), calls)
            self.assertTrue(all(self.timed(lambda: list(results))))

    def test_a_client_reads_its_own_write_after_a_failover(self):
        ann = self.client(self.near, self.far, patience=0).swarm().join("ann")
        self.wire.is_cut.set()
        ann.state.set("deploy", "forbidden")
        self.near.kill()
        with self.assertRaises((HubError, Unreachable)):
            ann.state.value("deploy")
        self.wire.is_cut.clear()
        ann.swarm.hub.patience = 30
        self.assertEqual(ann.state.value("deploy"), "forbidden")

    def test_a_position_that_the_log_does_not_have_is_no_lockout(self):
        cursor = self.ann.swarm.status()["epoch"] + "-999999"
        status, headers, body = get(self.far, "/v1/swarms/default/state/deploy", {"Moai-Cursor": cursor})
        self.assertEqual((status, body["value"], headers["Moai-Cursor"]), (200, "allowed", body["cursor"]))

    @pytest.mark.slow
    def test_a_command_reads_what_an_earlier_command_wrote(self):
        hubs = [self.near, self.far]
        self.assertEqual(self.command(hubs, "state", "get", "deploy").returncode, 0)
        self.wire.is_cut.set()
        self.assertEqual(self.command(hubs, "state", "set", "deploy", '"forbidden"', "--agent", "ann").returncode, 0)
        self.near.kill()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            read = pool.submit(self.command, hubs, "state", "get", "deploy")
            self.wait_until_cut_off()
            self.wire.is_cut.clear()
            self.assertIn("forbidden", read.result().stdout)

    @pytest.mark.slow
    def test_a_read_under_a_lock_sees_the_previous_holders_write(self):
        ann = self.client(self.near, self.far).swarm().join("ann")
        bob = self.client(self.near).swarm().join("bob")
        self.wire.is_cut.set()
        with bob.locked(names=["deploy"]):
            bob.state.set("deploy", "forbidden")
        ann.lock(names=["deploy"], lease_ms=60_000)
        self.near.kill()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            read = pool.submit(ann.state.value, "deploy")
            self.wait_until_cut_off()
            self.wire.is_cut.clear()
            self.assertEqual(read.result(), "forbidden")

    def test_a_linearizable_read_sees_every_acknowledged_write_or_fails(self):
        reader = self.client(self.far, consistency="linearizable", patience=0).swarm()
        for number in range(100):
            self.ann.state.set("n", number)
            self.assertEqual(reader.state.value("n"), number)
        self.wire.is_cut.set()
        self.ann.state.set("n", "new")
        with self.assertRaises(HubError) as refused:
            reader.state.value("n")
        self.assertEqual(refused.exception.code, "not_ready")

    @pytest.mark.slow
    def test_the_guard_blocks_an_edit_of_a_file_that_was_reserved_at_another_hub(self):
        os.mkdir(self.folder + "/.moai-flow")
        edit = json.dumps({
            "hook_event_name": "PreToolUse", "session_id": "abcdef", "cwd": self.folder, "tool_name": "Edit",
            "tool_input": {"file_path": self.folder + "/held.txt"}})
        self.wire.is_cut.set()
        self.ann.lock("held.txt", lease_ms=600_000)
        self.wait_until_cut_off()
        self.assertIn("deny", self.command([self.far, self.near], "guard", stdin=edit).stdout)

    @pytest.mark.slow
    def test_a_swarm_that_was_created_again_takes_writes_at_every_hub(self):
        near, far = self.client(self.near), self.client(self.far, patience=0)
        for _ in range(10):
            near.delete_swarm("default")
            near.create_swarm("default")
            self.assertEqual(far.swarm().join("bob").state.increment("n").reading.value, 1)
            self.assertIsNone(far.swarm().state.value("deploy"))


@pytest.mark.slow
class FrozenHub(Cluster):
    def test_python_writes_and_streams_fail_over(self):
        ann = self.client(self.far, self.near).swarm().join("ann")
        batches = self.client(self.far, self.near).swarm().state.follow(prefix="n")
        ann.state.increment("n")
        next(batch for batch in batches if batch.changes)
        self.freeze(self.far)
        self.assertEqual(self.timed(lambda: ann.state.increment("n")).reading.value, 2)
        self.assertTrue(self.timed(lambda: next(batch for batch in batches if batch.changes)))

    def test_an_mcp_server_fails_over(self):
        server = self.enterContext(subprocess.Popen(
            [os.environ["MOAI_FLOW"], "mcp", "--agent", "model"], env=self.environment(self.far, self.near),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True))

        def call(method, params):
            server.stdin.write(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}) + "\n")
            server.stdin.flush()
            return server.stdout.readline()

        call("initialize", {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "test"}})
        written = call("tools/call", {"name": "state_set", "arguments": {"state_key": "deploy", "value": "forbidden"}})
        self.assertNotIn('"isError":true', written)
        self.freeze(self.far)
        read = self.timed(lambda: call("tools/call", {"name": "state_get", "arguments": {"state_key": "deploy"}}))
        self.assertIn("forbidden", read)

    def test_a_watching_command_fails_over(self):
        watch = self.enterContext(subprocess.Popen(
            [os.environ["MOAI_FLOW"], "state", "watch"], env=self.environment(self.far, self.near),
            stdout=subprocess.PIPE, text=True))
        self.addCleanup(watch.kill)
        eventually(lambda: self.far.metric("moai_flow_streams") == 1)
        self.freeze(self.far)
        self.ann.state.set("news", 1)
        self.assertTrue(self.timed(lambda: any("news" in line for line in watch.stdout)))

    def test_commands_remember_the_hub_that_responded(self):
        hubs = [self.far, self.near]
        self.freeze(self.far)
        self.assertIn("allowed", self.timed(lambda: self.command(hubs, "state", "get", "deploy")).stdout)
        self.far.process.send_signal(signal.SIGCONT)
        eventually(lambda: get(self.far, "/readyz")[0] == 200)
        self.assertEqual(self.command(hubs, "state", "get", "deploy").returncode, 0)
        (name,) = os.listdir(self.folder + "/.cache/moai-flow")
        with open(f"{self.folder}/.cache/moai-flow/{name}") as file:
            self.assertEqual(file.readline().strip(), url(self.near))


@pytest.mark.slow
class Outages(Cluster):
    server_count = 3

    def log_stream(self):
        return "MOAI_J_" + self.ann.swarm.status()["epoch"]

    def test_a_hub_is_cut_off_together_with_the_leader(self):
        """The old leader keeps responding with its old state, and must not be believed."""
        for stream in ["MOAI", self.log_stream()]:
            self.servers.lead(stream, 2)
        self.servers.cut_off(2)
        self.ann.state.set("deploy", "forbidden")
        with self.assertRaises(HubError):
            self.client(self.far, patience=0).backup(self.folder + "/backup.sqlite")
        self.wait_until_cut_off()
        self.assertEqual(get(self.far, "/v1/swarms/default/state/deploy")[0], 503)

    def hold_leases_through(self, outage):
        ann = self.client(self.near, self.far).swarm().join("ann")
        with ann.locked("a.txt", lease_ms=3_000) as lock, ann.working(ann.add_task(1, lease_ms=3_000)) as work:
            outage()
            ann.state.set("fenced", 1, lease=lock["token"])
            self.assertEqual(work.complete()["state"], "completed")

    def test_an_election_costs_no_lease(self):
        self.hold_leases_through(lambda: self.servers.kill(self.servers.leader(self.log_stream())))

    def test_frozen_servers_cost_no_lease(self):
        """Entries that were sent during the outage arrive first, with the time of its end."""
        def outage():
            for server in self.servers.processes:
                server.send_signal(signal.SIGSTOP)
            try:
                self.wait_until_cut_off()
            finally:
                for server in self.servers.processes:
                    server.send_signal(signal.SIGCONT)

        self.hold_leases_through(outage)

    def test_a_hub_waits_for_its_servers(self):
        self.near.stop()
        for index in range(3):
            self.servers.kill(index)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            started = pool.submit(self.near.start)
            eventually(lambda: "waiting for the NATS servers" in self.near.log)
            for index in range(3):
                self.servers.start(index)
            started.result(90)
        self.assertEqual(self.client(self.near).swarm().state.value("deploy"), "allowed")
