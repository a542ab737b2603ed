"""Rule 5.9: full syncs on one hub, with copies that fail."""

import contextlib
import json
import unittest
import urllib.request

from copy_syncs import CopySyncs
from moaiflow import HubError
from real_hub import RealHub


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
