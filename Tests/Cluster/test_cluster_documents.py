r"""Documents that are written at several hubs, on a NATS JetStream server (docs/operate/Cluster.md).

    Tools/pytest Tests/Cluster/test_cluster_documents.py

With -s, the fairness test prints how many writes each hub got.
"""

import collections
import functools
import itertools
import os
import threading
import time
import unittest
from collections.abc import Iterable

import pytest
from moaiflow import Edit, Hub, HubError, Member, MergeConflict
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, together

pytestmark = pytest.mark.real_time

FAIRNESS_SECONDS = 10


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterDocuments(unittest.TestCase):
    def setUp(self) -> None:
        os.environ.update(ENVIRONMENT)
        self.servers = Servers()
        self.addCleanup(self.servers.close)
        self.hubs = [RealHub("--engine", self.servers.url) for _ in range(3)]
        for hub in self.hubs:
            self.addCleanup(hub.close)
            # A hub listens before it is ready, and the client retries until it is.
            self.join("setup", hub).swarm.status()

    def join(self, agent: str, *hubs: RealHub, consistency: str = "session") -> Member:
        client = Hub(",".join(f"http://127.0.0.1:{hub.port}" for hub in hubs), patience=60, consistency=consistency)
        self.addCleanup(client.close)
        return client.swarm().join(agent)

    def writers(self, count: int) -> list[Member]:
        """`count` agents at each hub, with names such as "hub0-1"."""
        return [
            self.join(f"hub{index}-{number}", hub) for index, hub in enumerate(self.hubs) for number in range(count)]

    def stored(self) -> object:
        """The document, which must be the same at every hub."""
        values = [self.join("reader", hub, consistency="linearizable").state.value("doc") for hub in self.hubs]
        self.assertEqual(values, values[:1] * len(values))
        return values[0]

    def append(self, writer: Member, numbers: Iterable[int]) -> None:
        for number in numbers:
            writer.state.edit("doc", Edit.append("/log", [writer.agent, number]))

    def resend(self, writer: Member, numbers: Iterable[int], base: object) -> None:
        """Appends by sending its own items as the whole value, and never reads."""
        log = []
        for number in numbers:
            log.append([writer.agent, number])
            base = writer.state.merge("doc", {"log": log}, base=base)

    def assert_log_has(self, counts: dict[str, int]) -> None:
        """Each agent's items are there once, and in their order."""
        found = collections.defaultdict(list)
        for agent, number in self.stored()["log"]:
            found[agent].append(number)
        self.assertEqual(found, {agent: list(range(count)) for agent, count in counts.items()})

    def test_writers_at_all_hubs_finish_and_nothing_is_lost_or_doubled(self) -> None:
        writers = self.writers(2)
        first = writers[0].state.merge("doc", {"log": []})
        together(
            *(functools.partial(self.append, writer, range(20)) for writer in writers[::2]),
            *(functools.partial(self.resend, writer, range(20), first) for writer in writers[1::2]))
        self.assert_log_has({writer.agent: 20 for writer in writers})

    @pytest.mark.essential
    def test_transactions_at_all_hubs_count_exactly(self) -> None:
        def count(writer: Member) -> None:
            for _ in range(5):
                writer.state.transact(lambda tx: tx.set("doc", {"n": tx.read("doc", path="/n", default=0) + 1}))

        together(*(functools.partial(count, writer) for writer in self.writers(2)))
        self.assertEqual(self.stored(), {"n": 30})

    def test_policies_that_are_set_at_all_hubs_at_once_all_stay(self) -> None:
        writers = self.writers(3)
        together(*(functools.partial(writer.swarm.set_policy, {"pattern": writer.agent}) for writer in writers))
        swarm = self.join("reader", self.hubs[0], consistency="linearizable").swarm
        self.assertEqual(len(swarm.status()["policies"]), len(writers))

    def test_a_base_from_one_hub_works_at_another(self) -> None:
        """The clients share no session, so only the base tells a hub that it may be behind."""
        anns = [self.join("ann", hub) for hub in self.hubs]
        ben = self.join("ben", self.hubs[0])
        anns[1].state.merge("doc", {"log": []})
        base = anns[1].state.read("doc")
        log = []
        for number in range(9):
            self.append(ben, [number])
            log.append(["ann", number])
            base = anns[number % 3].state.merge("doc", {"log": log}, base=base)
            self.assertTrue(base.merged)
        self.assert_log_has({"ann": 9, "ben": 9})

    def test_a_conflict_that_one_hub_kept_is_settled_once_at_the_others(self) -> None:
        ann, ben, eve = self.writers(1)
        first = ann.state.merge("doc", {"title": "old", "log": []})
        ben.state.edit("doc", Edit.set("/title", "ben"), base=first)
        with self.assertRaises(MergeConflict) as raised:
            ann.state.edit("doc", Edit.set("/title", "ann"), Edit.append("/log", "renamed"), base=first)
        conflict = raised.exception
        self.assertEqual(conflict.conflicts[0]["agent_id"], ben.agent)
        self.assertEqual(eve.state.conflict(conflict)["conflicts"], conflict.conflicts)
        codes = []

        def settle(member: Member) -> None:
            try:
                member.state.settle(conflict, prefer="written")
                codes.append("settled")
            except HubError as error:
                codes.append(error.code)

        together(lambda: settle(ben), lambda: settle(eve))
        self.assertCountEqual(codes, ["settled", "unknown_conflict"])
        self.assertEqual(self.stored(), {"title": "ann", "log": ["renamed"]})
        self.assertIsNone(self.join("reader", self.hubs[0], consistency="linearizable").state.conflict(conflict))

    @pytest.mark.essential
    def test_writers_fail_over_when_their_hub_is_killed(self) -> None:
        orders = [self.hubs[index:] + self.hubs[:index] for index in range(3)] * 2
        writers = [self.join(f"writer-{number}", *hubs) for number, hubs in enumerate(orders)]
        first = writers[0].state.merge("doc", {"log": []})
        halfway = threading.Event()

        def numbers() -> Iterable[int]:
            yield from range(30)
            halfway.set()
            yield from range(30, 60)

        def kill() -> None:
            self.assertTrue(halfway.wait(60))
            self.hubs[0].kill()

        together(
            kill, *(functools.partial(self.append, writer, numbers()) for writer in writers[:3]),
            *(functools.partial(self.resend, writer, numbers(), first) for writer in writers[3:]))
        self.hubs[0].start()
        self.assert_log_has({writer.agent: 60 for writer in writers})

    @pytest.mark.slow
    def test_no_hub_starves_while_all_write_without_pause(self) -> None:
        writers = self.writers(4)
        deadline = time.monotonic() + FAIRNESS_SECONDS
        durations = {writer.agent: [] for writer in writers}

        def write(writer: Member) -> None:
            for number in itertools.count():
                if (started := time.monotonic()) > deadline:
                    return
                self.append(writer, [number])
                durations[writer.agent].append(time.monotonic() - started)

        together(*(functools.partial(write, writer) for writer in writers))
        counts = {agent: len(times) for agent, times in durations.items()}
        by_hub = collections.Counter()
        for agent, count in counts.items():
            by_hub[agent.partition("-")[0]] += count
        longest = max(max(times) for times in durations.values())
        print(f"writes in {FAIRNESS_SECONDS} s: {dict(by_hub)}; the slowest took {longest:.2f} s")
        self.assert_log_has(counts)
        self.assertGreater(min(by_hub.values()), by_hub.total() / 20, by_hub)


if __name__ == "__main__":
    unittest.main()
