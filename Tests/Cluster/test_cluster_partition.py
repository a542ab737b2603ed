r"""A hub in a network namespace that loses its way to the servers of NATS: `make cluster`, as root.

    Tools/pytest Tests/Cluster/test_cluster_partition.py
"""

import os
import threading
import time
import unittest
import urllib.request

import pytest
from moaiflow import Hub, HubError, Swarm
from namespaces import Cable, Namespace
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually, together

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

# Longer than a hub tries an append, so that its clients get an error and send their writes again.
CUT_SECONDS = 25


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterPartition(unittest.TestCase):
    def setUp(self) -> None:
        os.environ.update(ENVIRONMENT)
        self.near = Namespace()
        self.addCleanup(self.near.close)
        self.far = Namespace()
        self.addCleanup(self.far.close)
        self.cable = Cable(self.near, self.far)
        servers = self.near.run(lambda: Servers(3, host="0.0.0.0"))
        self.addCleanup(servers.close)
        self.here, _ = self.near.run(lambda: self.hub(servers.url))
        self.there, self.far_port = self.far.run(lambda: self.hub(servers.url.replace("127.0.0.1", Cable.ADDRESS)))
        self.counts, self.over = [0, 0], threading.Event()
        self.addCleanup(self.over.set)

    def hub(self, engine: str) -> tuple[Swarm, int]:
        hub = RealHub("--engine", engine)
        self.addCleanup(hub.close)
        client = Hub(f"http://127.0.0.1:{hub.port}", patience=90)
        self.addCleanup(client.close)
        return client.swarm(), hub.port

    def write(self, side: int, swarm: Swarm) -> None:
        state = swarm.join(f"w{side}").state
        while not self.over.is_set():
            state.increment("n")
            self.counts[side] += 1

    def longest_silence(self, seconds: float) -> float:
        """The longest that the far hub needs within so long to say that it lives."""
        waits, ended = [], time.monotonic() + seconds
        while (begun := time.monotonic()) < ended:
            urllib.request.urlopen(f"http://127.0.0.1:{self.far_port}/healthz", timeout=30).close()
            waits.append(time.monotonic() - begun)
            time.sleep(0.05)
        return max(waits)

    @pytest.mark.essential
    def test_a_hub_that_is_cut_off_while_agents_on_both_sides_write(self) -> None:
        """It acknowledges nothing, and stays awake. Each write counts once; a task and a lock have one holder"""
        ann, cat, counts = self.here.join("ann"), self.there.join("cat"), self.counts
        self.near.run(lambda: (ann.register(), ann.add_task("once")))
        self.far.run(cat.register)

        def fault() -> None:
            eventually(lambda: min(counts) > 100)
            self.cable.cut()
            before = list(counts)
            self.assertEqual(len(self.near.run(lambda: ann.claim(lease_ms=600_000))), 1)
            self.near.run(lambda: ann.lock("src/parser.py"))
            silence = self.far.run(lambda: self.longest_silence(CUT_SECONDS))
            print(f"a hub that was cut off said within {silence:.2f} s that it lives")
            # The library of NATS needs a second for each server that it tries; nobody else may wait for that.
            self.assertLess(silence, 1)
            self.assertGreater(counts[0], before[0] + 100)
            # What was on its way may have come back in the moment of the cut.
            self.assertLessEqual(counts[1], before[1] + 2)
            self.near.run(ann.heartbeat)
            self.cable.mend()
            goal = counts[1] + 100
            eventually(lambda: counts[1] > goal, 60)
            self.assertEqual(self.far.run(cat.claim), [])
            with self.assertRaises(HubError) as refused:
                self.far.run(lambda: cat.lock("src/parser.py"))
            self.assertEqual(refused.exception.code, "reserved")
            self.over.set()

        together(
            fault, lambda: self.near.run(lambda: self.write(0, self.here)),
            lambda: self.far.run(lambda: self.write(1, self.there)), seconds=150)
        for side, swarm in ((self.near, self.here), (self.far, self.there)):
            side.run(lambda swarm=swarm: eventually(lambda: swarm.state.read("n").value == sum(counts)))


if __name__ == "__main__":
    unittest.main()
