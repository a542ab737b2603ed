"""Rule 5.9: full syncs on one hub, with copies that fail."""

import contextlib
import json
import threading
import unittest
import urllib.error
import urllib.request

import pytest
from copy_syncs import CopySyncs
from moaiflow import HubError, WaitEnded
from real_hub import RealHub, eventually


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


def test_a_quorum_right_after_a_restart_waits_for_a_session_to_reconnect() -> None:
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        swarm = client.swarm()
        ann = swarm.join("ann")
        ann.state.set("key", 1)

        def serve() -> None:
            with contextlib.suppress(WaitEnded):
                ann.answer(lambda _key: None)

        threading.Thread(target=serve, daemon=True).start()
        eventually(lambda: swarm.state.sync("key")["responders"])
        hub.kill()
        hub.start()
        assert swarm.state.sync("key", timeout_ms=30_000, quorum=1)["responders"] == ["ann"]
        client.end_waits()


@pytest.mark.parametrize("version", ["", "&version=1", "&version=3"])
def test_a_stream_of_copies_needs_the_version_of_the_protocol(version: str) -> None:
    with contextlib.closing(RealHub()) as hub:
        url = f"{hub.url}/v1/swarms/default/copies/events?stream=00000000000000aa{version}"
        with pytest.raises(urllib.error.HTTPError) as refusal:
            urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": "text/event-stream"}))
        assert (refusal.value.status, json.load(refusal.value)["field"]) == (422, "/version")
