r"""Large input and many connections at a hub with limited memory and open files.

    Tools/pytest Tests/Hub/test_hub_limits.py
"""

import contextlib
import http.client
import json
import os
import pathlib
import resource
import socket
import sys
import unittest

import pytest
from moaiflow import Hub, HubError
from real_hub import RealHub, eventually

HEAD = b"PUT /v1/swarms/default/state/k HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n"


@unittest.skipUnless(sys.platform == "linux", "SKIPPED: it needs prlimit and /proc")
class HubLimits(unittest.TestCase):
    def setUp(self):
        self.hub = RealHub()
        self.addCleanup(self.hub.close)
        resource.prlimit(self.hub.process.pid, resource.RLIMIT_DATA, (1 << 30, 1 << 30))
        self.ann = Hub(f"http://127.0.0.1:{self.hub.port}", patience=0, timeout=60).swarm().join("ann")
        self.addCleanup(self.ann.swarm.hub.close)

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.hub.port), timeout=30)
        self.addCleanup(connection.close)
        return connection

    def processor_seconds(self):
        fields = pathlib.Path(f"/proc/{self.hub.process.pid}/stat").read_text().split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def test_an_oversized_content_length_is_refused_before_the_body(self):
        for length in [(20 << 20) + 1, 10**12]:
            connection = self.connect()
            connection.sendall(HEAD % length + b"{")
            self.assertEqual(connection.recv(12), b"HTTP/1.1 413")

    def test_a_client_without_optional_headers_reads_and_keeps_the_size_limit(self):
        def settings(method, body=b""):
            connection = self.connect()
            head = f"{method} /v1/swarms/default HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n"
            connection.sendall(head.encode() + body)
            response = http.client.HTTPResponse(connection)
            response.begin()
            return json.load(response)

        limits = settings("GET")["limits"]
        self.assertEqual(limits["value_bytes"], 8 << 20)
        settings("PUT", json.dumps({"limits": limits}).encode())
        self.ann.state.set("large", "x" * 600_000)

    @pytest.mark.slow
    def test_unfinished_uploads_cannot_use_up_the_memory(self):
        uploads = [self.connect() for _ in range(300)]
        for upload in uploads:
            with contextlib.suppress(OSError):
                upload.sendall(HEAD % (4 << 20) + b" " * 4_190_000)
        self.assertEqual(uploads[-1].recv(12), b"HTTP/1.1 503")
        self.assertEqual(self.ann.state.increment("small").reading.value, 1)
        for upload in uploads:
            upload.close()
        self.ann.swarm.hub.patience = 30
        self.ann.state.set("large", "x" * 500_000)

    def test_a_long_list_costs_no_more_than_its_json(self):
        files = [f"f{number}" for number in range(19_000)]

        def cost(call):
            before = self.processor_seconds()
            for _ in range(5):
                with self.assertRaises(HubError) as refused:
                    call()
                self.assertEqual(refused.exception.status, 422)
            return self.processor_seconds() - before

        # The unknown field is refused as soon as the JSON has been parsed.
        parsing = cost(lambda: self.ann.swarm._call("POST", "/reservations", {"unknown": files}))
        self.assertLess(cost(lambda: self.ann.lock(*files, lease_ms=1_000)), 4 * parsing + 0.2)
        self.assertLess(cost(lambda: self.ann.add_task(1, files=files)), 4 * parsing + 0.2)

    def test_the_hub_raises_its_file_limit(self):
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (256, hard))
        try:
            hub = RealHub()
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        self.addCleanup(hub.close)
        self.assertEqual(resource.prlimit(hub.process.pid, resource.RLIMIT_NOFILE)[0], min(hard, 65_536))

    def test_the_hub_logs_when_it_runs_out_of_files(self):
        resource.prlimit(self.hub.process.pid, resource.RLIMIT_NOFILE, (64, 64))
        connections = [self.connect() for _ in range(80)]
        eventually(lambda: "too many open files" in self.hub.log)
        for connection in connections:
            connection.close()
        eventually(lambda: "can accept connections again" in self.hub.log)
        self.assertEqual(self.ann.state.increment("n").reading.value, 1)

    def test_connections_leave_some_file_descriptors_free(self):
        """Without any, libdispatch stops a busy process."""
        resource.prlimit(self.hub.process.pid, resource.RLIMIT_NOFILE, (64, 64))
        connections = [self.connect() for _ in range(80)]
        for connection in connections:
            connection.sendall(b"GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
        eventually(lambda: "too many open files" in self.hub.log)
        # Each connection that closes makes room for one that waits.
        for connection in connections:
            self.assertEqual(connection.recv(12), b"HTTP/1.1 200")
            self.assertLess(len(os.listdir(f"/proc/{self.hub.process.pid}/fd")), 62)
            connection.close()

    @pytest.mark.slow
    def test_a_value_of_5_mb_meets_an_ordinary_schema(self):
        item = {"properties": {"title": {"pattern": "^[a-z ]+$"}, "due": {"format": "date-time"}}}
        self.ann.swarm.hub.timeout = 600
        self.ann.swarm.set_policy({"pattern": "plan", "schema": {"items": item}})
        self.ann.state.merge("plan", [{"title": "write the release notes", "due": "2030-01-02T03:04:05Z"}] * 75_000)
        self.assertEqual(len(self.ann.state.value("plan")), 75_000)
