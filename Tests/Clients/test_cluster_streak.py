"""A client that writes alone to a hub on NATS, whose answers leave past the event loop (decision 0027)."""

import contextlib
import io
import json
import os
import pathlib
import signal
import socket
import struct
import time
import unittest
import urllib.request

from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually


def request(method: str, key: str, value: object = None) -> bytes:
    body = json.dumps({"agent_id": "ann", "value": value}) if method == "PUT" else ""
    head = f"{method} /v1/swarms/default/state/{key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}"
    return f"{head}\r\n\r\n{body}".encode()


def next_value(answers: io.BufferedIOBase) -> object:
    assert (line := answers.readline()).startswith(b"HTTP/1.1 20"), line[:200]
    headers = dict(line.lower().split(b": ", 1) for line in iter(answers.readline, b"\r\n"))
    return json.loads(answers.read(int(headers[b"content-length"])))["value"]


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
@unittest.skipUnless(os.path.isdir("/proc/self/fd"), "SKIPPED: the system does not show a process's sockets")
class LoneWriter(unittest.TestCase):
    def begin(self, *options: str) -> None:
        self.servers = Servers(sync="2m")
        self.addCleanup(self.servers.close)
        os.environ.update(ENVIRONMENT)
        self.hub = RealHub("--engine", self.servers.url, *options)
        self.addCleanup(self.hub.close)
        self.addCleanup(self.release)
        with contextlib.closing(self.hub.client) as client:
            client.swarm().join("ben").state.set("other", "ben's")
        self.line, self.answers = self.connect()

    def value(self, key: str) -> object:
        """Read on a connection of its own."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.hub.port}/v1/swarms/default/state/{key}") as answer:
            return json.load(answer)["value"]

    def connect(self) -> tuple[socket.socket, io.BufferedIOBase]:
        line = socket.create_connection(("127.0.0.1", self.hub.port), timeout=30)
        self.addCleanup(line.close)
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        answers = line.makefile("rb")
        self.addCleanup(answers.close)
        return line, answers

    def sockets(self) -> list[str]:
        """One name for each handle that the hub has of a socket."""
        names = []
        for handle in pathlib.Path(f"/proc/{self.hub.process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                names.append(os.readlink(handle))
        return [name for name in names if name.startswith("socket:")]

    def doors(self) -> set[str]:
        """The sockets whose side door is open."""
        names = self.sockets()
        return {name for name in names if names.count(name) > 1}

    def hold(self) -> str:
        """Has the hub wait for its server with the write of "held", whose answer is to leave by the side door."""
        ended = time.monotonic() + 60
        while time.monotonic() < ended:
            self.line.sendall(request("PUT", "k", "before"))
            self.assertEqual(next_value(self.answers), "before")
            self.servers.processes[0].send_signal(signal.SIGSTOP)
            self.line.sendall(request("PUT", "k", "held"))
            # On a busy machine the two may come too far apart.
            with contextlib.suppress(AssertionError):
                eventually(self.doors, seconds=0.3)
            if doors := self.doors():
                return doors.pop()
            self.release()
            self.assertEqual(next_value(self.answers), "held")
        self.fail("the side door never opens")

    def release(self) -> None:
        self.servers.processes[0].send_signal(signal.SIGCONT)

    def pass_door(self) -> None:
        self.hold()
        self.release()
        self.assertEqual(next_value(self.answers), "held")

    def test_requests_behind_an_answer_and_before_it(self) -> None:
        self.begin()
        self.pass_door()
        self.hold()
        self.line.sendall(request("GET", "other"))
        eventually(lambda: not self.doors())
        self.release()
        self.assertEqual([next_value(self.answers), next_value(self.answers)], ["held", "ben's"])

    def test_a_client_that_says_no_more_has_its_answer_and_the_end(self) -> None:
        self.begin()
        self.hold()
        self.line.shutdown(socket.SHUT_WR)
        self.release()
        self.assertEqual((next_value(self.answers), self.answers.read()), ("held", b""))

    def test_the_answer_of_a_client_that_has_gone_reaches_no_other(self) -> None:
        self.begin()
        door = self.hold()
        self.line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.answers.close()
        self.line.close()
        eventually(lambda: door not in self.sockets())
        line, answers = self.connect()
        self.release()
        for value in ("one", "two"):
            line.sendall(request("PUT", "other", value))
            self.assertEqual(next_value(answers), value)

    def test_a_connection_that_is_idle_afterwards_is_closed(self) -> None:
        self.begin("--idle-timeout-ms", "1500")
        self.pass_door()
        self.assertEqual(self.answers.read(), b"")

    def test_a_hub_that_ends_afterwards_waits_for_nothing(self) -> None:
        self.begin()
        self.pass_door()
        self.hub.process.terminate()
        self.line.settimeout(4)
        self.assertEqual(self.answers.read(), b"")
        self.assertEqual(self.hub.process.wait(timeout=30), 0)

    def test_a_writer_that_reads_slowly_is_held_back_and_has_all_answers(self) -> None:
        self.begin()
        large = "x" * 500_000
        self.line.sendall(request("PUT", "large", large))
        self.assertEqual(next_value(self.answers), large)
        # Nearly as much as Linux keeps for a connection.
        self.line.sendall(request("GET", "large") * 4)
        received = bytearray()
        values = [large] * 4
        # The client reads half of what it is answered, until the hub takes no more requests from it.
        with contextlib.suppress(AssertionError):
            while len(values) < 5_000:
                values.append(f"{len(values):4000}")
                self.line.sendall(request("PUT", "other", values[-1]))
                eventually(lambda: self.value("other") == values[-1], seconds=1)
                received += self.line.recv(2_000)
        self.assertLess(len(values), 5_000)
        self.line.shutdown(socket.SHUT_WR)
        answers = io.BytesIO(received + self.answers.read())
        self.assertTrue([next_value(answers) for _ in values] == values)
