r"""Follows docs/operate/Cluster.md with its own configuration and commands, on loopback ports: `make cluster`.

    Tools/pytest Tests/Cluster/test_cluster_guide.py
"""

import json
import os
import pathlib
import re
import socket
import subprocess
import tempfile
import unittest

import pytest
from nats_servers import PROGRAM
from real_hub import free_ports

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

GUIDE = (pathlib.Path(__file__).parents[2] / "docs/operate/Cluster.md").read_text()


def block(language, containing):
    blocks = re.findall(rf"```{language}\n(.*?)```", GUIDE, re.DOTALL)
    return next(text for text in blocks if containing in text)


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class ClusterGuide(unittest.TestCase):
    def start(self, command, **options):
        process = subprocess.Popen(command, cwd=self.folder, stderr=subprocess.DEVNULL, text=True, **options)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def test_the_guide_works_as_written(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        ports = iter(free_ports(7))
        address = {f"{host}:{port}": f"127.0.0.1:{next(ports)}" for host in "abc" for port in (4222, 6222)}
        address["a:8420"] = f"127.0.0.1:{next(ports)}"

        def local(text):
            return re.sub(r"\b[abc]:\d{4}", lambda name: address[name[0]], text)

        # The hub starts first, and must wait for the servers.
        serve = block("sh", "moai-flow serve").replace("moai-flow serve", "exec moai-flow serve").strip()
        script = "\n".join([
            block("sh", "token create"), "echo $MOAI_FLOW_TOKEN",
            local(serve).replace("0.0.0.0", f"127.0.0.1 --port {address['a:8420'].split(':')[1]}")])
        programs = os.path.dirname(os.path.abspath(os.environ["MOAI_FLOW"]))
        environment = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": self.folder}
        hub = self.start(["sh", "-ec", script], env=environment, stdout=subprocess.PIPE)
        environment["MOAI_FLOW_TOKEN"] = hub.stdout.readline().strip()

        for host in "abc":
            text = block("text", "server_name").replace("server_name: a", f"server_name: {host}")
            text = text.replace(f"@{host}:6222", "@a:6222").replace("0.0.0.0:", f"{host}:")
            text = text.replace("/var/lib/nats", f"{self.folder}/{host}").replace("50GB", "1GB")
            pathlib.Path(self.folder, f"{host}.conf").write_text(local(text))
            self.start([PROGRAM, "-c", f"{host}.conf"])
        self.assertIn("listening on", hub.stdout.readline())

        backup = local(block("sh", "moai-flow backup"))
        subprocess.run(["sh", "-ec", backup], cwd=self.folder, env=environment, check=True, capture_output=True)
        self.assertTrue(os.path.exists(f"{self.folder}/saved/swarms.sqlite"))

        host, port = address["a:6222"].split(":")
        with socket.create_connection((host, int(port)), timeout=10) as route, route.makefile("rb") as replies:
            route.sendall(b"CONNECT %s\r\n" % json.dumps({"name": "stranger", "cluster": "moai"}).encode())
            self.assertIn(b"Authorization Violation", replies.read())
