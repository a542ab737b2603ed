r"""What hubs make of servers of NATS that are cut off from each other, or show different times: `make cluster`.

    Tools/pytest Tests/Cluster/test_cluster_servers.py
"""

import os
import threading
import time
import unittest
import urllib.error
import urllib.request
from collections.abc import Callable

import pytest
from moaiflow import Hub, HubError, Swarm
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually, together
from wrong_clock import set_wrong

pytestmark = [pytest.mark.slow, pytest.mark.real_time]


def is_ready(hub: RealHub) -> bool:
    try:
        with urllib.request.urlopen(f"{hub.url}/readyz"):
            return True
    except urllib.error.HTTPError:
        return False


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterServers(unittest.TestCase):
    def setUp(self) -> None:
        os.environ.update(ENVIRONMENT)
        self.servers = Servers(3, wired=True)
        self.addCleanup(self.servers.close)

    def hub(self, *ports: int) -> RealHub:
        hub = RealHub("--engine", "nats://" + ",".join(f"127.0.0.1:{port}" for port in ports or self.servers.ports))
        self.addCleanup(hub.close)
        return hub

    def swarm(self, hub: RealHub) -> Swarm:
        client = Hub(f"http://127.0.0.1:{hub.port}", patience=60)
        self.addCleanup(client.close)
        return client.swarm()

    def log(self, swarm: Swarm) -> str:
        return f"MOAI_J_{swarm.status()['epoch']}"

    def test_a_leader_that_is_cut_off_from_the_others(self) -> None:
        """They choose another. What its own hub acknowledges is there afterwards"""
        first = self.hub()
        log, alone = self.log(self.swarm(first)), self.servers.with_connection()
        self.servers.lead(log, alone)
        ports = self.servers.ports
        hubs = [self.hub(*(port for index, port in enumerate(ports) if index != alone)), self.hub(ports[alone]), first]
        swarms = [self.swarm(hub) for hub in hubs]
        counts, over = [0, 0, 0], threading.Event()

        def write(index: int) -> None:
            agent = swarms[index].join(f"a{index}")
            while not over.is_set():
                agent.state.increment("n")
                counts[index] += 1

        def fault() -> None:
            eventually(lambda: min(counts) > 20)
            self.servers.cut_off(alone)
            before = list(counts)
            eventually(lambda: counts[0] > before[0] + 50)
            # The third has the addresses of all.
            eventually(lambda: counts[2] > before[2] + 50)
            # What was on its way may have come back in the moment of the cut.
            self.assertLessEqual(counts[1], before[1] + 1)
            self.servers.cut_off(alone, False)
            goal = counts[1] + 20
            eventually(lambda: counts[1] > goal, 60)
            over.set()

        together(fault, *(lambda index=index: write(index) for index in range(3)))
        for swarm in swarms:
            eventually(lambda swarm=swarm: swarm.state.read("n").value == sum(counts))

    @pytest.mark.benchmark
    def test_how_long_writers_wait(self) -> None:
        """While the server that leads is killed, and while a hub is: they go on at the next, with the same write"""
        hubs = [self.hub() for _ in range(2)]
        log = self.log(self.swarm(hubs[0]))
        longest, counts, over = [0.0, 0.0], [0, 0], threading.Event()
        url = ",".join(f"http://127.0.0.1:{hub.port}" for hub in hubs)

        def write(index: int) -> None:
            client = Hub(url, patience=60)
            self.addCleanup(client.close)
            agent = client.swarm().join(f"a{index}")
            while not over.is_set():
                begun = time.monotonic()
                agent.state.increment("n")
                longest[index] = max(longest[index], time.monotonic() - begun)
                counts[index] += 1

        def wait(kill: Callable[[], None]) -> float:
            longest[:] = [0, 0]
            kill()
            goals = [count + 5 for count in counts]
            eventually(lambda: all(now > goal for now, goal in zip(counts, goals, strict=True)), 60)
            return max(longest)

        def fault() -> None:
            found: dict[str, list[float]] = {"leader": [], "hub": []}
            for number in range(5):
                leader = self.servers.leader(log)
                found["leader"].append(wait(lambda leader=leader: self.servers.kill(leader)))
                self.servers.start(leader)
                self.servers.wait(self.servers.monitors[leader])
                # The writers need only one hub, so the other can still be waiting for an election.
                eventually(lambda: all(map(is_ready, hubs)))
                # The writers use this hub since the other one was killed.
                hub = hubs[number % 2]
                found["hub"].append(wait(hub.kill))
                hub.start()
            over.set()
            for what, waits in found.items():
                print(f"a {what} is killed, longest wait of each round:", *(f"{wait:.2f} s" for wait in waits))
            self.assertLess(max(found["leader"]), 16)
            self.assertLess(max(found["hub"]), 3)

        together(fault, lambda: write(0), lambda: write(1))

    def test_clocks_of_servers_that_are_apart(self) -> None:
        """Leases may end early, but each task is done once, whoever leads; and what is left behind is taken up again"""
        hubs = [self.hub() for _ in range(2)]
        swarms = [self.swarm(hub) for hub in hubs]
        for server, seconds in enumerate((-5, 0, 5)):
            set_wrong(self.servers.processes[server].pid, seconds)
        tasks = [swarms[0].join("boss").add_task(f"task {number}")["id"] for number in range(60)]
        done: list[str] = []

        def work(index: int) -> None:
            agent = swarms[index % 2].join(f"a{index}")
            while len(done) < len(tasks):
                for lease in agent.claim(lease_ms=2_000, wait_ms=1_000):
                    time.sleep(0.05)
                    try:
                        agent.complete(lease.token, "done")
                    except HubError as error:
                        self.assertIn(error.status, (404, 409, 410), error)
                    else:
                        done.append(lease.id)

        def fault() -> None:
            for goal in (10, 25, 40):
                eventually(lambda goal=goal: len(done) >= goal, 60)
                leader = self.servers.leader(self.log(swarms[0]))
                self.servers.kill(leader)
                self.servers.start(leader)
                self.servers.wait(self.servers.monitors[leader])
                set_wrong(self.servers.processes[leader].pid, 5 if goal == 25 else -5)

        together(fault, *(lambda index=index: work(index) for index in range(4)))
        self.assertEqual(sorted(done), sorted(tasks))


if __name__ == "__main__":
    unittest.main()
