"""Rule 5.9: full syncs on one hub, with copies that fail and with copies of a released client."""

import contextlib
import json
import unittest
import urllib.request

from copy_syncs import LONG_MS, CopySyncs, agreement, url_of
from moaiflow import HubError
from real_hub import RealHub
from releases import import_python_client


class OneHub(CopySyncs, unittest.TestCase):
    def setUp(self):
        self.use(self.closing(RealHub()))


def test_the_conflicts_of_a_key_include_writes_that_changed_nothing():
    with contextlib.closing(RealHub()) as hub:
        swarm = hub.client.swarm()
        for key in "plan", "other":
            swarm.join("ann").state.merge(key, {"title": "mine"})
            with contextlib.suppress(HubError):
                swarm.join(f"loser-of-{key}").state.merge(key, {"title": "yours"}, base=0)
        for start in "limit=9", "before=4":
            with urllib.request.urlopen(f"{hub.url}/v1/swarms/default/log?kind=conflict&key=plan&{start}") as response:
                assert [entry["agent_id"] for entry in json.load(response)["entries"]] == ["loser-of-plan"]


class ReleasedClient(unittest.TestCase):
    """A client of release 0.4.0 and a current client edit one map."""

    @classmethod
    def setUpClass(cls):
        cls.released = import_python_client("66b4355b")

    def setUp(self):
        self.hub = RealHub()
        self.addCleanup(self.hub.close)
        clients = {"old": self.released.Hub(url_of(self.hub), patience=60), "new": self.hub.client}
        for client in clients.values():
            self.addCleanup(client.close)
        self.states = {agent: client.swarm().join(agent).state for agent, client in clients.items()}
        self.states["new"].set("counts", {"old": 0, "new": 0}, type="map")
        self.copies = {"old": self.states["old"].copy("counts", "map"), "new": self.states["new"].copy("counts")}

    def count(self):
        for agent, copy in self.copies.items():
            with copy.edit() as draft:
                draft.value[agent] += 1

    def assert_sync_covers_both(self, caller, count, **options):
        report = self.states[caller].sync("counts", timeout_ms=LONG_MS, **options)
        values = [report["result"]["value"], *(copy.value for copy in self.copies.values())]
        self.assertEqual(values, [{"old": count, "new": count}] * 3)
        self.assertEqual((sorted(report["responders"]), report["missing"]), (["new", "old"], []))
        self.assertEqual(agreement(report), {self.copies["new"].id: True})

    def test_a_sync_from_either_client_covers_both(self):
        for count, caller in enumerate(["old", "new"] * 3, 1):
            self.count()
            self.assert_sync_covers_both(caller, count)

    def test_a_sync_right_after_a_restart_covers_both(self):
        self.count()
        self.assert_sync_covers_both("new", 1)
        for count, (end, caller) in enumerate([(self.hub.kill, "new"), (self.hub.stop, "old")], 2):
            end()
            self.count()
            self.hub.start()
            self.assert_sync_covers_both(caller, count)

    def test_a_quorum_after_a_restart_waits_for_a_released_copy_that_has_sent_no_edit(self):
        self.hub.kill()
        self.count()
        self.hub.start()
        self.assert_sync_covers_both("new", 1, quorum=2)
