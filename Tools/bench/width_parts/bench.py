"""The resources of a part: the binary, the common yardsticks, and hubs."""

import contextlib
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from hub_process import HubProcess, running_hub
from moaiflow import Hub, Lease
from moaiflow.types import NewTask

from .connection import TIMEOUT_SECONDS, Connection, Request
from .costs import Meter
from .programs import EVALUATOR, NODE, TYPESCRIPT_CLIENT, LineProgram, MCPSession, line_program, run
from .report import Rows
from .samples import BATCH, HOUR_MS, batches
from .yardsticks import Yardstick

FLOOD_CONNECTIONS = 32


@dataclass(frozen=True)
class Bench:
    """The surroundings of one part at one size. Its `rows` measure no hub."""

    program: Path
    scratch: Path
    rows: Rows
    write: Yardstick
    read: Yardstick
    # `moai-flow --version`
    start: Yardstick

    def folder(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self.scratch))

    @contextlib.contextmanager
    def hub(self, data: Path | None = None) -> Iterator["RunningHub"]:
        data = data or self.folder()
        with (
            running_hub(self.program, data) as process,
            Hub(process.url, timeout=TIMEOUT_SECONDS) as client,
            contextlib.ExitStack() as stack,
        ):
            yield RunningHub(self, process, client, stack)


class RunningHub:
    """A hub with two agents. Its `rows` measure it, and its connections and programs close with it."""

    def __init__(self, bench: Bench, process: HubProcess, client: Hub, stack: contextlib.ExitStack) -> None:
        self.process = process
        self.client = client
        self.swarm = client.swarm()
        self.ann, self.bob = self.swarm.join("ann"), self.swarm.join("bob")
        self.rows = replace(bench.rows, meter=Meter(server=process.pid))
        self._program = bench.program
        self._stack = stack

    def cli(self, *arguments: str, stdin: bytes = b"") -> bytes:
        return run(self._program, *arguments, "--hub", self.process.url, stdin=stdin)

    def mcp(self) -> MCPSession:
        server = line_program(self._program, "mcp", "--hub", self.process.url, "--agent", "model")
        return MCPSession(self._stack.enter_context(server))

    def node(self) -> LineProgram:
        return self._stack.enter_context(line_program(*NODE, EVALUATOR, TYPESCRIPT_CLIENT.as_uri(), self.process.url))

    def connect(self) -> Connection:
        return self._stack.enter_context(contextlib.closing(Connection(self.process.port)))

    def flood(self, requests: Iterable[Request]) -> None:
        """Fills a swarm quickly, because the requests overlap and share flushes."""
        connections = [self.connect() for _ in range(FLOOD_CONNECTIONS)]
        for group in batches(requests, FLOOD_CONNECTIONS):
            for connection, request in zip(connections, group, strict=False):
                connection.send(*request)
            for connection in connections[:len(group)]:
                connection.receive()
        for connection in connections:
            connection.close()

    def register(self, count: int) -> list[str]:
        """Registers the agents a0, a1 and so on, and returns their names."""
        names = [f"a{n}" for n in range(count)]
        self.flood(("PUT", f"agents/{name}", {"heartbeat_interval_ms": HOUR_MS}) for name in names)
        return names

    def add_tasks(self, tasks: Iterable[NewTask]) -> list[str]:
        return [id for batch in batches(tasks) for id in self.ann.add_plan(batch)]

    def claim_all(self) -> list[Lease]:
        """Lets bob claim every task that can start."""
        leases: list[Lease] = []
        while claimed := self.bob.claim(BATCH, lease_ms=HOUR_MS):
            leases += claimed
        return leases

    def claim_nothing(self) -> None:
        assert not self.ann.claim(), "a claim found a task"

    def task_cycle(self) -> None:
        """Adds, claims and completes a task. No other task may be ready."""
        task = self.ann.add_task("x")
        lease, = self.ann.claim()
        assert lease.id == task["id"], "a claim found another task"
        self.ann.complete(lease.token)
