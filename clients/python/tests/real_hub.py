"""Real hubs for the tests of the client: MOAI_FLOW names the program."""

import collections
import contextlib
import itertools
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from moaiflow import Hub, State

# A UDP socket for each recently chosen port keeps parallel test processes from choosing it while its server is down.
# Its number is lower by 10,000, because caddy listens on UDP too.
RESERVATIONS: collections.deque[socket.socket] = collections.deque()


def eventually(condition: Callable[[], object], seconds: float = 30) -> None:
    """Waits until it is so."""
    ended = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < ended, f"not within {seconds} s"
        time.sleep(0.01)


def together(*functions: Callable[[], object], seconds: float = 600) -> None:
    """Runs each in a thread of its own, and raises what one of them raised."""
    failures: list[BaseException] = []

    def run(function: Callable[[], object]) -> None:
        try:
            function()
        except BaseException as error:  # noqa: BLE001, it is raised below
            failures.append(error)

    threads = [threading.Thread(target=run, args=(function,), daemon=True) for function in functions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(timeout=seconds)
        if failures:
            raise failures[0]
        assert not thread.is_alive(), f"not within {seconds} s"


def free_ports(count: int) -> list[int]:
    """Ports for servers that must be told one, none of them twice. Systems give outgoing connections higher ones, so
    that none can take a port while its server is away."""

    def is_free(port: int) -> bool:
        with socket.socket() as tried, socket.socket(type=socket.SOCK_DGRAM) as udp, contextlib.suppress(OSError):
            udp.bind(("127.0.0.1", port - 10_000))
            tried.bind(("127.0.0.1", port))
            RESERVATIONS.append(udp.dup())
            if len(RESERVATIONS) > 32:
                RESERVATIONS.popleft().close()
            return True
        return False

    return list(itertools.islice(filter(is_free, random.sample(range(20_000, 32_768), 1_000)), count))


class RealHub:
    """A hub process with its own folder. It keeps its port across restarts.

    With `holds_time`, the hub's clock stands still until the test calls `advance`.
    """

    def __init__(self, *options: str, holds_time: bool = False) -> None:
        self.options = options
        self.folder = tempfile.TemporaryDirectory()
        self.data = self.folder.name + "/data"
        self.variables: dict[str, str] = {}
        if holds_time:
            self.variables["MOAI_FLOW_TEST_CLOCK"] = self.folder.name + "/clock"
            self._set_time(time.time_ns() // 1_000_000)
        (self.port,) = free_ports(1)
        self.start()

    def _set_time(self, milliseconds: int) -> None:
        self._milliseconds = milliseconds
        draft = Path(self.folder.name, "next-clock")
        draft.write_text(str(milliseconds))
        draft.replace(self.variables["MOAI_FLOW_TEST_CLOCK"])

    def advance(self, milliseconds: int) -> None:
        """Advances the hub's clock. The next write sees the new time, and an idle hub notices it shortly afterwards."""
        self._set_time(self._milliseconds + milliseconds)
        # Release builds and hubs on NATS always use real time.
        if "a test controls the clock" not in self.log:
            time.sleep(milliseconds / 1000)

    def start(self) -> None:
        command = [os.environ["MOAI_FLOW"], "serve", "--data", self.data, "--port", str(self.port), *self.options]
        environment = os.environ | self.variables
        with open(f"{self.folder.name}/log", "ab") as log:
            self.process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=log, text=True)
        line = self.process.stdout.readline()
        with open(log.name, errors="replace") as errors:
            assert line.startswith("listening on http://127.0.0.1:"), line + errors.read()[-2000:]
        self.port = int(line.rsplit(":", 1)[1])

    def kill(self) -> None:
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.process.stdout.close()

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.process.stdout.close()

    def close(self) -> None:
        self.stop()
        self.folder.cleanup()

    @property
    def log(self) -> str:
        """What it has said since it was first started."""
        with open(f"{self.folder.name}/log") as log:
            return log.read()

    def metric(self, name: str) -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics") as answer:
            found = re.search(rf"^{re.escape(name)} (\d+)$", answer.read().decode(), re.MULTILINE)
        return int(found[1]) if found else 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def client(self) -> Hub:
        return Hub(self.url, patience=20)

    def admin(self) -> Hub:
        """Makes a token, so that from now on all need one, and a client that has it."""
        command = [os.environ["MOAI_FLOW"], "token", "create", "--role", "admin", "--data", self.folder.name + "/data"]
        made = subprocess.run(command, capture_output=True, text=True, check=True)
        return Hub(f"http://127.0.0.1:{self.port}", token=made.stdout, patience=20)


def rewrite(state: State, key: str, change: Callable[[Any], Any]) -> None:
    """Reads a document, and merges what `change` returns for its value."""
    reading = state.read(key)
    state.merge(key, change(None if reading is None else reading.value), base=reading)


def outlast(hub: RealHub, lease_ms: int, expiry: Callable[[], str]) -> None:
    """Advances a hub's clock beyond a lease's first expiry, and waits for a renewal after each step."""
    for _ in range(3):
        before = expiry()
        hub.advance(lease_ms // 2)
        eventually(lambda before=before: expiry() > before)


class HubTests(unittest.TestCase):
    """Each test has its own hub."""

    def empty_hub(self) -> RealHub:
        hub = RealHub()
        self.addCleanup(hub.close)
        return hub

    def setUp(self) -> None:
        self.connect_to(self.empty_hub())

    def hold_time(self) -> None:
        """Switches to a new hub whose clock stands still until the test calls `self.hub.advance`."""
        hub = RealHub(holds_time=True)
        self.addCleanup(hub.close)
        self.connect_to(hub)

    def connect_to(self, hub: RealHub) -> None:
        self.hub = hub
        self.swarm = self.hub.client.swarm()
        self.addCleanup(self.swarm.hub.close)
        self.alice = self.swarm.join("alice")
        self.bob = self.swarm.join("bob")


class SharedHubTests(HubTests):
    """The tests of a class share a hub, and each gets a new default swarm. They must not create tokens."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.shared = RealHub()
        cls.addClassCleanup(cls.shared.close)

    def empty_hub(self) -> RealHub:
        if self.shared.process.poll() is not None:
            self.shared.start()
        with contextlib.closing(self.shared.client) as client:
            for name in client.swarms():
                client.delete_swarm(name)
            client.create_swarm("default")
        return self.shared
