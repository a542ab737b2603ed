r"""Whether more hubs serve more writers: `make bench-speed`. The hubs share two cores, so each gets a part of one.

    Tools/pytest Tests/Cluster/test_cluster_growth.py
"""

import http.client
import os
import statistics
import threading
import time
import unittest

import pytest
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from processor_share import ProcessorShare
from real_hub import RealHub, together

pytestmark = pytest.mark.benchmark

# Hundredths of one core for each hub: so little that neither servers nor writers are what a hub waits for.
SHARE = 10
WRITERS = 24
SECONDS = 4.0


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterGrowth(unittest.TestCase):
    def rate(self, *hubs: RealHub) -> float:
        """Writes a second, by as many writers at each hub. One that is named three times has three times as many."""
        counts: list[int] = []
        ready = threading.Barrier(WRITERS * len(hubs))

        def write(hub: RealHub, name: str) -> None:
            line = http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60)
            count, body = 0, f'{{"agent_id": "{name}", "value": "{"x" * 100}"}}'
            ready.wait()
            ended = time.monotonic() + SECONDS
            while time.monotonic() < ended:
                path = f"/v1/swarms/default/state/{name}-{count % 100}"
                line.request("PUT", path, body, {"Content-Type": "application/json"})
                answer = line.getresponse()
                answer.read()
                self.assertLess(answer.status, 300)
                count += 1
            counts.append(count)
            line.close()

        together(*(
            lambda hub=hub, name=f"w{index}-{number}": write(hub, name)
            for index, hub in enumerate(hubs) for number in range(WRITERS)))
        return sum(counts) / SECONDS

    def test_three_hubs_take_more_writes_than_one(self) -> None:
        os.environ.update(ENVIRONMENT)
        servers = Servers(3)
        self.addCleanup(servers.close)
        hubs = []
        for _ in range(3):
            hubs.append(RealHub("--engine", servers.url))
            self.addCleanup(hubs[-1].close)
            self.addCleanup(ProcessorShare(hubs[-1].process.pid, SHARE).close)
        rounds = [(self.rate(*[hubs[0]] * 3), self.rate(*hubs)) for _ in range(3)]
        for one, three in rounds:
            print(f"one hub {one:.0f} writes/s, three hubs {three:.0f}: {three / one:.1f} times")
        self.assertGreater(statistics.median(three / one for one, three in rounds), 1.5)


if __name__ == "__main__":
    unittest.main()
