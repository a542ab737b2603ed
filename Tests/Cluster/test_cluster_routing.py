"""Runs the nginx configuration of docs/operate/Cluster.md in front of two hubs."""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

import pytest
from moaiflow import Hub
from nats_servers import ENVIRONMENT, PROGRAM, TOOLS, Servers
from real_hub import RealHub, eventually, free_ports

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

NGINX = shutil.which("nginx") or shutil.which("nginx", path=TOOLS)
GUIDE = (Path(__file__).parents[2] / "docs/operate/Cluster.md").read_text()
FRAME = """
daemon off; master_process off; pid pid; error_log stderr;
events {}
http {
  client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
  access_log off;
  add_header Served-By $upstream_addr always;
  include guide.conf;
}
"""
# All of them go to one hub with a chance of about one in 100,000.
SWARMS = [f"customer-{number}" for number in range(18)]


@unittest.skipUnless(PROGRAM and NGINX, "SKIPPED: there is no nats-server or no nginx")
class RoutingTests(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        servers = stack.enter_context(contextlib.closing(Servers()))
        os.environ.update(ENVIRONMENT)
        hubs = [stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in "ab"]
        self.hubs = {f"127.0.0.1:{hub.port}": hub for hub in hubs}
        (port,) = free_ports(1)
        (text,) = re.findall(r"```nginx\n(.*?)```", GUIDE, re.DOTALL)
        addresses = dict(zip(("a:8420", "b:8420"), self.hubs, strict=True)) | {"listen 80": f"listen 127.0.0.1:{port}"}
        for documented, local in addresses.items():
            self.assertIn(documented, text)
            text = text.replace(documented, local)
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / "guide.conf").write_text(text)
        (folder / "nginx.conf").write_text(FRAME)
        stack.callback(stack.enter_context(subprocess.Popen([NGINX, "-p", folder, "-c", folder / "nginx.conf"])).kill)

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        eventually(listens)
        self.url = f"http://127.0.0.1:{port}"
        self.client = stack.enter_context(contextlib.closing(Hub(self.url, patience=30)))

    def served_by(self, path, body=None, accept="application/json, text/event-stream"):
        headers = {"Content-Type": "application/json", "Accept": accept}
        with urllib.request.urlopen(urllib.request.Request(self.url + path, body, headers), timeout=30) as response:
            return response.headers["Served-By"]

    def test_each_hub_serves_and_opens_only_its_own_swarms(self):
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "task_list", "arguments": {}}}
        message = json.dumps(call).encode()
        self.assertEqual(self.served_by("/mcp?agent_id=ann", message), self.served_by("/v1/swarms/default"))
        before = {address: hub.metric("moai_flow_swarms_open") for address, hub in self.hubs.items()}
        homes = []
        for name in SWARMS:
            self.client.create_swarm(name)
            self.client.swarm(name).join("ann").state.set("a/b", 1)
            (home,) = {
                self.served_by(f"/v1/swarms/{name}"),
                self.served_by(f"/v1/swarms/{name}/state/a%2Fb"),
                self.served_by(f"/v1/swarms/{name}/changes", accept="text/event-stream"),
                self.served_by(f"/mcp?agent_id=ann&swarm={name}", message)}
            homes.append(home)
        self.assertEqual(set(homes), set(self.hubs))
        self.assertLessEqual(set(SWARMS), set(self.client.swarms()))
        for address, hub in self.hubs.items():
            self.assertEqual(hub.metric("moai_flow_swarms_open") - before[address], homes.count(address))

    def test_copies_continue_at_the_other_hub_after_a_kill(self):
        self.client.create_swarm("shop")
        swarm = self.client.swarm("shop")
        ann = swarm.join("ann")
        ann.state.merge("cart", {"items": 1})
        with swarm.join("bob").state.copy("cart", "document") as cart:
            ann.state.edit("cart", {"op": "increment", "path": "/items"})
            eventually(lambda: cart.value == {"items": 2})
            self.hubs[self.served_by("/v1/swarms/shop")].kill()
            ann.state.edit("cart", {"op": "increment", "path": "/items"})
            eventually(lambda: cart.value == {"items": 3})

    def test_the_largest_body_reaches_the_hub(self):
        body = b'{"agent_id": "ann", "merge": {"a": 1}}'.ljust(20 << 20)
        self.assertIn(self.served_by("/v1/swarms/default/state/plan/merge", body), self.hubs)
