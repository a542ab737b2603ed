r"""Faults of several hubs on NATS JetStream that take longer to try (docs/operate/Cluster.md): `make cluster`.

    Tools/pytest Tests/Cluster/test_cluster_faults.py
"""

import os
import signal
import threading
import time
import unittest

import pytest
from moaiflow import Hub, HubError
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually, together
from wire import Wire

pytestmark = [pytest.mark.slow, pytest.mark.real_time]


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterFaults(unittest.TestCase):
    def setUp(self) -> None:
        os.environ.update(ENVIRONMENT)
        self.servers = Servers(3)
        self.addCleanup(self.servers.close)
        self.hubs: list[RealHub] = []

    def hub(self, engine: str) -> RealHub:
        hub = RealHub("--engine", engine)
        self.addCleanup(hub.close)
        self.hubs.append(hub)
        return hub

    def swarm(self, hub: RealHub, patience: float = 60):
        client = Hub(f"http://127.0.0.1:{hub.port}", patience=patience)
        self.addCleanup(client.close)
        return client.swarm()

    def count(self, writers: list, over: threading.Event, counts: list[int]) -> list:
        """Functions that increment `n` until it is over, and count what was acknowledged."""
        def write(index: int) -> None:
            while not over.is_set():
                writers[index].state.increment("n")
                counts[index] += 1

        return [lambda index=index: write(index) for index in range(len(writers))]

    @pytest.mark.essential
    def test_all_servers_at_once(self) -> None:
        """Nothing that was acknowledged is lost, and writes go on when a majority is back"""
        swarms = [self.swarm(self.hub(self.servers.url)) for _ in range(2)]
        counts, over = [0, 0], threading.Event()

        def fault() -> None:
            eventually(lambda: min(counts) > 20)
            for server in range(3):
                self.servers.kill(server)
            for server in range(3):
                self.servers.start(server)
            goal = [count + 20 for count in counts]
            eventually(lambda: all(now > then for now, then in zip(counts, goal, strict=True)), 60)
            over.set()

        together(fault, *self.count([swarm.join(f"a{index}") for index, swarm in enumerate(swarms)], over, counts))
        for swarm in swarms:
            eventually(lambda swarm=swarm: swarm.state.read("n").value == sum(counts))

    def test_a_hub_that_is_cut_off(self) -> None:
        """It acknowledges nothing that the others do not get, and catches up; a task and a lock have one holder"""
        wires = [Wire(port) for port in self.servers.ports]
        for wire in wires:
            self.addCleanup(wire.close)
        far = self.hub("nats://" + ",".join(f"127.0.0.1:{wire.port}" for wire in wires))
        near = self.hub(self.servers.url)
        here, there = self.swarm(near), self.swarm(far)
        ann, cat = here.join("ann"), there.join("cat")
        for agent in (ann, cat):
            agent.register()
        ann.add_task("once")
        counts, over = [0, 0], threading.Event()

        def fault() -> None:
            eventually(lambda: min(counts) > 20)
            for wire in wires:
                wire.is_cut.set()
            before = list(counts)
            eventually(lambda: counts[0] > before[0] + 100)
            time.sleep(5)
            # What was on its way may have come back in the moment of the cut.
            self.assertLessEqual(counts[1], before[1] + 2)
            held = ann.claim()
            self.assertEqual(len(held), 1)
            ann.lock("src/parser.py")
            for wire in wires:
                wire.is_cut.clear()
            goal = counts[1] + 20
            eventually(lambda: counts[1] > goal, 60)
            self.assertEqual(cat.claim(), [])
            with self.assertRaises(HubError) as refused:
                cat.lock("src/parser.py")
            self.assertEqual(refused.exception.code, "reserved")
            over.set()

        together(fault, *self.count([here.join("w0"), there.join("w1")], over, counts))
        for swarm in (here, there):
            eventually(lambda swarm=swarm: swarm.state.read("n").value == sum(counts))

    def test_a_line_that_stops_while_much_is_written(self) -> None:
        """It takes no more bytes, and stays open. The hub goes on at another server, with reads and writes"""
        wires = [Wire(port) for port in self.servers.ports]
        for wire in wires:
            self.addCleanup(wire.close)
        hub = self.hub("nats://" + ",".join(f"127.0.0.1:{wire.port}" for wire in wires))
        ann = self.swarm(hub).join("ann")
        ann.state.set("small", 1)
        # Together more than the system keeps of a connection, and each writes by itself.
        names = [f"large-{number}" for number in range(4)]
        for name in names:
            ann.swarm.hub.create_swarm(name)
        writers = [self.swarm(hub).hub.swarm(name).join("ben") for name in names]
        large = [{"state_key": f"k{number}", "value": "x" * 500_000} for number in range(8)]
        wires[self.servers.with_connection()].is_cut.set()
        together(
            *(lambda writer=writer: writer.state.batch(large) for writer in writers),
            lambda: ann.state.set("small", 2))
        self.assertEqual(ann.state.read("small").value, 2)

    @pytest.mark.benchmark
    def test_a_hub_behind_a_slow_line(self) -> None:
        """It falls behind, holds nobody up, and comes to the same"""
        wires = [Wire(port, pace=400_000) for port in self.servers.ports]
        for wire in wires:
            self.addCleanup(wire.close)
        far = self.hub("nats://" + ",".join(f"127.0.0.1:{wire.port}" for wire in wires))
        near = self.hub(self.servers.url)
        ann = self.swarm(near).join("ann")
        # The far hub responds with 503 until it has caught up.
        there = self.swarm(far, patience=150)
        begun = time.monotonic()
        for number in range(80):
            ann.state.set(f"k{number % 10}", f"{number}" + "x" * 100_000)
        # What the slow line carries in 20 seconds.
        self.assertLess(time.monotonic() - begun, 15)
        eventually(lambda: (found := there.state.read("k9")) and found.value[:3] == "79x", 150)
        there.join("cat").state.set("k0", "seen")
        eventually(lambda: ann.state.read("k0").value == "seen", 10)
        # Each frame crosses the line once.
        self.assertLess(sum(wire.carried_bytes for wire in wires), 1.2 * 80 * 100_000)

    @pytest.mark.benchmark
    def test_a_server_that_follows_slowly(self) -> None:
        """It holds nobody up, and once it is needed, it has what the others acknowledged without it"""
        servers = Servers(3, wired=True)
        self.addCleanup(servers.close)
        ann = self.swarm(self.hub(",".join(servers.url.split(",")[:2]))).join("ann")
        ann.state.set("k", "small")
        log = next(name for name in servers.ask("$JS.API.STREAM.NAMES")["streams"] if name.startswith("MOAI_J_"))
        servers.lead(log, 0)
        servers.slow_down(2, 200_000)
        begun = time.monotonic()
        for number in range(80):
            ann.state.set(f"k{number % 10}", f"{number}" + "x" * 100_000)
        # What the slow line carries in 40 seconds.
        self.assertLess(time.monotonic() - begun, 30)
        # From now on every write needs the slow one.
        servers.kill(1)
        eventually(lambda: ann.state.set("last", 1) is not None, 120)
        servers.start(1)
        for server in range(2):
            servers.kill(server)
            servers.start(server)
        there = self.swarm(self.hub(servers.url))
        for key in range(10):
            eventually(lambda key=key: there.state.read(f"k{key}").value[:3] == f"7{key}x", 60)

    @pytest.mark.benchmark
    def test_large_entries_and_a_slow_replica(self) -> None:
        """A new hub opens the swarm although one replica needs longer than a read's timeout for each entry"""
        servers = Servers(3, wired=True)
        self.addCleanup(servers.close)
        engine = servers.url.split(",")[0]
        ann = self.swarm(self.hub(engine)).join("ann")
        for number in range(24):
            ann.state.set("k", f"{number}" + "x" * 1_000_000)
        for stream in servers.ask("$JS.API.STREAM.NAMES")["streams"]:
            servers.lead(stream, 0)
        servers.slow_down(2, 150_000)
        there = self.swarm(self.hub(engine), patience=300)
        self.assertEqual(there.state.read("k").value[:3], "23x")

    def test_a_hub_that_sleeps_for_a_minute(self) -> None:
        """What it held for its agents is another's by then, and it does not write what is no longer true"""
        sleeper, other = self.hub(self.servers.url), self.hub(self.servers.url)
        cat, ann = self.swarm(sleeper).join("cat"), self.swarm(other).join("ann")
        for agent in (cat, ann):
            agent.register()
        ann.add_task("slow")
        eventually(lambda: len(list(self.swarm(sleeper).tasks("ready"))) == 1)
        lease = cat.claim(lease_ms=3_000)[0]
        os.kill(sleeper.process.pid, signal.SIGSTOP)
        try:
            taken = ann.claim(wait_ms=20_000)
            self.assertEqual([one.id for one in taken], [lease.id])
            ann.complete(taken[0].token, "done")
            time.sleep(60)
        finally:
            os.kill(sleeper.process.pid, signal.SIGCONT)
        with self.assertRaises(HubError) as refused:
            cat.complete(lease.token, "too late")
        self.assertIn(refused.exception.status, (404, 409, 410))
        eventually(lambda: self.swarm(sleeper).task(lease.id)["state"] == "completed")


if __name__ == "__main__":
    unittest.main()
