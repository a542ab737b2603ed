"""Servers of NATS with JetStream for tests, on this machine only."""

import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.request

from real_hub import eventually, free_ports
from wire import Wire

# Where `make test` puts it first, because hubs do not start on the older ones of some systems.
TOOLS = str(pathlib.Path(__file__).parent.parent.parent / ".build-tools" / "bin")
PROGRAM = shutil.which("nats-server", path=TOOLS) or shutil.which("nats-server")
# Lets the hubs' account ask each server for its settings, and for nothing else of the system's.
ACCOUNTS = """
accounts {
  SYS { users: [ { user: sys, password: sys } ]
        exports: [ { service: "$SYS.REQ.SERVER.PING.JSZ", response_type: stream, accounts: [ MOAI ] } ] }
  MOAI { jetstream: enabled, users: [ { user: hub, password: secret } ]
         imports: [ { service: { account: SYS, subject: "$SYS.REQ.SERVER.PING.JSZ" }, to: "moai.settings" } ] }
}
system_account: SYS
"""
ENVIRONMENT = {"MOAI_FLOW_NATS_USER": "hub", "MOAI_FLOW_NATS_PASSWORD": "secret"}


class Servers:
    """One, or several that keep each entry together.

    `disk`: the size of the first one's disk, as `mount` has it; who may not mount one skips the test.
    `wired`: they reach each other through lines that `cut_off` cuts.
    `host`: where they listen for hubs; another one is for a network namespace of the test's own.
    `stored`: a folder with a `jetstream` folder, of which the first one gets a copy.
    """

    def __init__(
        self, count: int = 1, sync: str = "always", disk: str = "", accounts: str = ACCOUNTS, wired: bool = False,
        payload: str = "8MB", host: str = "127.0.0.1", stored: pathlib.Path | None = None,
    ) -> None:
        self.folder = tempfile.TemporaryDirectory()
        self.disk = f"{self.folder.name}/0" if disk else ""
        if disk:
            os.mkdir(self.disk)
            mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={disk}", "moai", self.disk], check=False)
            if mounted.returncode:
                raise unittest.SkipTest("SKIPPED: a small disk can only be mounted by root")
        if stored:
            shutil.copytree(stored / "jetstream", f"{self.folder.name}/0/jetstream")
        ports = free_ports(3 * count)
        self.ports, self.monitors, routes = ports[:count], ports[count : 2 * count], ports[2 * count :]
        self.processes = [None] * count
        pairs = itertools.permutations(range(count if wired else 0), 2)
        self.wires = {(source, sink): Wire(routes[sink]) for source, sink in pairs}
        # Without advertising, a hub knows only the addresses that it was given, which a test may cut. Servers always
        # tell each other theirs, so where lines are between them that is one at which nobody is.
        nowhere = f'advertise: "127.0.0.1:{free_ports(1)[0]}", ' if wired else ""
        cluster = 'cluster {{ name: moai, listen: "127.0.0.1:{}", routes: [ {} ], {}no_advertise: true }}'
        for index, (port, monitor, route) in enumerate(zip(self.ports, self.monitors, routes, strict=True)):
            peers = ", ".join(
                f'"nats-route://127.0.0.1:{self.wires[index, other].port if wired else routes[other]}"'
                for other in range(count) if other != index)
            pathlib.Path(self.folder.name, f"{index}.conf").write_text(
                f'server_name: "server-{index}"\nlisten: "{host}:{port}"\nhttp: "127.0.0.1:{monitor}"\n'
                f'jetstream {{ store_dir: "{self.folder.name}/{index}", sync_interval: {sync}, max_file_store: 1GB }}\n'
                f"max_payload: {payload}\n{accounts}{cluster.format(route, peers, nowhere) if count > 1 else ''}\n")
            self.start(index)
        for monitor in self.monitors:
            self.wait(monitor)

    @property
    def url(self) -> str:
        return "nats://" + ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def start(self, index: int) -> None:
        with open(f"{self.folder.name}/{index}.log", "ab") as log:
            command = [PROGRAM, "-c", f"{self.folder.name}/{index}.conf"]
            self.processes[index] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=log)

    def wait(self, monitor: int) -> None:
        ended = time.monotonic() + 60
        while True:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{monitor}/healthz", timeout=1):
                    return
            except OSError:
                for index, process in enumerate(self.processes):
                    log = pathlib.Path(self.folder.name, f"{index}.log")
                    assert process.poll() is None, f"a nats-server ended: {log.read_text().splitlines()[-1]}"
                assert time.monotonic() < ended, "nats-server does not begin"
                time.sleep(0.05)

    def ask(self, subject: str, body: bytes = b"", user: str = "hub", password: str = "secret") -> dict[str, object]:
        """Asks the first server for something, as a person would with the tool `nats`."""
        with socket.create_connection(("127.0.0.1", self.ports[0]), timeout=10) as line, line.makefile("rb") as answers:
            who = {"verbose": False, "user": user, "pass": password}
            line.sendall(b"CONNECT %s\r\nSUB answer 1\r\n" % json.dumps(who).encode())
            line.sendall(b"PUB %s answer %d\r\n%s\r\n" % (subject.encode(), len(body), body))
            while not (head := answers.readline()).startswith(b"MSG"):
                assert not head.startswith(b"-ERR") and head, head
            return json.loads(answers.read(int(head.split()[-1])))

    def enlarge(self, disk: str) -> None:
        """Makes the first one's disk larger."""
        subprocess.run(["mount", "-o", f"remount,size={disk}", self.disk], check=True)

    def cut_off(self, index: int, is_cut: bool = True) -> None:
        """Lets a server and the others hear nothing of each other, or hear again."""
        for ends, wire in self.wires.items():
            if index in ends:
                (wire.is_cut.set if is_cut else wire.is_cut.clear)()

    def slow_down(self, index: int, pace: int) -> None:
        """Lets only so many bytes a second through between a server and each other one."""
        for ends, wire in self.wires.items():
            if index in ends:
                wire.pace = pace

    def leader(self, stream: str) -> int:
        """Which server leads a stream, as the first one knows it; -1 while they choose one."""
        try:
            name = self.ask(f"$JS.API.STREAM.INFO.{stream}")["cluster"].get("leader")
        except TimeoutError:
            # No server responds to a request that arrives during a change of leader.
            return -1
        return int(name[-1]) if name else -1

    def lead(self, stream: str, index: int) -> None:
        """Has a server lead a stream."""
        wish = json.dumps({"placement": {"preferred": f"server-{index}"}}).encode()
        if self.leader(stream) != index:
            assert "error" not in self.ask(f"$JS.API.STREAM.LEADER.STEPDOWN.{stream}", wish)
        eventually(lambda: self.leader(stream) == index)

    def connections(self, index: int) -> int:
        """How many hubs are connected to a server."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.monitors[index]}/connz") as answer:
            return len(json.load(answer)["connections"])

    def with_connection(self) -> int:
        """The first server to which a hub is connected."""
        return next(index for index in range(len(self.ports)) if self.connections(index))

    def kill(self, index: int) -> None:
        os.kill(self.processes[index].pid, signal.SIGKILL)
        self.processes[index].wait()

    def close(self) -> None:
        for process in self.processes:
            process.terminate()
            process.wait()
        for wire in self.wires.values():
            wire.close()
        if self.disk:
            subprocess.run(["umount", self.disk], check=True)
        self.folder.cleanup()
