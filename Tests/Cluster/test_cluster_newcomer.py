r"""A hub that starts in the middle of many entries, while others write on: `make cluster`.

`ENTRIES` says how many, 100,000 unless it does.

    ENTRIES=1000000 Tools/pytest Tests/Cluster/test_cluster_newcomer.py
"""

import os
import socket
import threading
import time
import unittest

import pytest
from moaiflow import Swarm
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually, together

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

ENTRIES = int(os.environ.get("ENTRIES", "100000"))
WRITERS = 50
# Requests that a writer sends before it looks at the answers.
AHEAD = 100


class Writers:
    """Increments of one counter, each an entry of its own, by as many connections as there are writers."""

    def __init__(self, hub: RealHub) -> None:
        self.hub = hub
        self.done = [0] * WRITERS
        self.are_over = threading.Event()

    @property
    def count(self) -> int:
        return sum(self.done)

    def write(self, number: int) -> None:
        body = f'{{"agent_id": "w{number}", "ops": [{{"op": "increment", "by": 1}}]}}'
        request = (
            f"POST /v1/swarms/default/state/n/ops HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()
        with socket.create_connection(("127.0.0.1", self.hub.port), timeout=60) as line:
            while not self.are_over.is_set() or self.count < ENTRIES:
                line.sendall(request * AHEAD)
                answers = b""
                while answers.count(b"\r\n\r\n") < AHEAD or not answers.endswith(b"}\n"):
                    received = line.recv(1 << 20)
                    assert received, answers[-500:]
                    answers += received
                assert answers.count(b"HTTP/1.1 2") == AHEAD, answers[:500]
                self.done[number] += AHEAD


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterNewcomer(unittest.TestCase):
    def swarm(self, hub: RealHub) -> Swarm:
        client = hub.client
        self.addCleanup(client.close)
        return client.swarm()

    def test_a_hub_that_starts_in_the_middle_of_many_entries(self) -> None:
        """It serves them at once, takes writes itself, and ends with the same sum as the others"""
        os.environ.update(ENVIRONMENT)
        servers = Servers(3)
        self.addCleanup(servers.close)
        first = RealHub("--engine", servers.url)
        self.addCleanup(first.close)
        writers = Writers(first)
        self.addCleanup(writers.are_over.set)
        failures: list[BaseException] = []

        def write() -> None:
            try:
                together(*(lambda number=number: writers.write(number) for number in range(WRITERS)), seconds=3_600)
            except BaseException as error:  # noqa: BLE001, it is raised below
                failures.append(error)

        writing = threading.Thread(target=write, daemon=True)
        writing.start()
        eventually(lambda: failures or writers.count >= ENTRIES / 2, 3_600)
        begun, before = time.monotonic(), writers.count
        second = RealHub("--engine", servers.url)
        self.addCleanup(second.close)
        state = self.swarm(second).join("newcomer").state
        written = state.increment("n")
        seconds = time.monotonic() - begun
        self.assertGreater(written.reading.value, before)
        writers.are_over.set()
        writing.join()
        self.assertEqual(failures, [])
        eventually(lambda: state.read("n").value == writers.count + 1)
        self.assertEqual(self.swarm(first).state.read("n").value, writers.count + 1)
        print(f"a hub that started after {before} of {writers.count} entries had taken a write after {seconds:.1f} s")


if __name__ == "__main__":
    unittest.main()
