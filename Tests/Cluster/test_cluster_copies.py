"""Rule 5.9: full syncs whose copies are at another hub of a cluster."""

import contextlib
import os
import unittest

import pytest
from copy_syncs import CopySyncs, append
from fault_proxy import FaultProxy
from moaiflow import Edit, HubError
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually

pytestmark = pytest.mark.real_time


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class TwoHubs(CopySyncs, unittest.TestCase):
    def setUp(self):
        os.environ.update(ENVIRONMENT)
        servers = self.closing(Servers())
        self.use(*(self.closing(RealHub("--engine", servers.url)) for _ in range(2)))

    @pytest.mark.slow
    def test_a_client_whose_requests_go_to_each_hub_in_turn(self):
        near = self.join("near", self.hubs[0]).copy("doc")
        roaming, proxy = self.copy_behind_proxy("roaming", *self.hubs)
        log = []
        for number in range(12):
            for name, copy in [("near", near), ("roaming", roaming)]:
                log.append(f"{name}-{number}")
                append(copy, log[-1])
            if number % 3 == 2:
                proxy.disconnect()
            if number % 2:
                roaming.flush()
            self.assert_all_agree([near, roaming], log)
        roaming.close()
        self.assert_all_agree([near], log)

    def test_a_read_only_copy_whose_requests_go_to_each_hub_in_turn(self):
        proxy = self.closing(FaultProxy(*(hub.port for hub in self.hubs)))
        watched = self.closing(self.join("observer", proxy).copy("doc", read_only=True))
        for number in range(3):
            self.state.edit("doc", Edit.append("/log", number))
            eventually(lambda number=number: watched.value["log"][-1:] == [number])
            proxy.disconnect()


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class SmallPayloads(unittest.TestCase):
    def test_a_document_grows_past_max_payload_by_edits(self):
        os.environ.update(ENVIRONMENT)
        with contextlib.closing(Servers(payload="1MB")) as servers:
            with contextlib.closing(RealHub("--engine", servers.url)) as hub, contextlib.closing(hub.client) as client:
                state = client.swarm().join("ann").state
                with self.assertRaisesRegex(HubError, "in several edits"):
                    state.merge("doc", {"text": "x" * 1_500_000})
                state.merge("doc", {"text": ""})
                for _ in range(3):
                    state.edit("doc", Edit.append("/text", "x" * 500_000))
                hub.stop()
                self.assertNotIn("checkpoint", hub.log)
            with contextlib.closing(RealHub("--engine", servers.url)) as hub, contextlib.closing(hub.client) as client:
                self.assertEqual(len(client.swarm().state.value("doc")["text"]), 1_500_000)
