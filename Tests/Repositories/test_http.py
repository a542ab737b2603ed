"""Requests that common HTTP clients send."""

import contextlib
import http.client
import json
import socket
import urllib.parse

from moaiflow import Hub
from workspace import WorkspaceTest


class ConnectionTests(WorkspaceTest):
    def setUp(self):
        super().setUp()
        _, self.url = self.serve(self.root / "data")
        self.port = urllib.parse.urlsplit(self.url).port

    def test_requests_that_offer_an_upgrade_are_all_answered(self):
        """Java's HttpClient and `curl --http2` send these headers. See RFC 9110, section 7.8."""
        offer = {
            "Connection": "Upgrade, HTTP2-Settings",
            "Upgrade": "h2c",
            "HTTP2-Settings": "AAMAAABkAAQCAAAAAAIAAAAA",
        }
        # This client reconnects by itself after `Connection: close`.
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=8)) as connection:
            for _ in range(2):
                connection.request("GET", "/healthz", headers=offer)
                response = connection.getresponse()
                response.read()
                self.assertEqual(response.status, 200)

    def test_a_write_after_connection_close_is_not_applied(self):
        """See RFC 9112, section 9.6."""

        def add_task(payload):
            body = json.dumps({"agent_id": "ann", "payload": payload})
            headers = f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\nConnection: close"
            return f"POST /v1/swarms/default/tasks HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}\r\n\r\n{body}"

        def exchange(requests):
            with socket.create_connection(("127.0.0.1", self.port), timeout=8) as connection:
                connection.sendall(requests.encode())
                return connection.makefile("rb").read()

        for start in ("HEAD /healthz", "GET /missing"):
            last = f"{start} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n"
            self.assertEqual(exchange(last + add_task("pipelined")).count(b"HTTP/1.1 "), 1)
        self.assertIn(b"HTTP/1.1 201", exchange(add_task("alone")))
        self.assertEqual([task["payload"] for task in Hub(self.url).swarm().tasks()], ["alone"])
