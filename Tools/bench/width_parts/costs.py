"""Measures the CPU time of one operation in a client and a server. Needs Linux."""

import contextlib
import functools
import re
import resource
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from hub_process import cpu_seconds

# An operation repeats until it has used this many CPU seconds. More would steady the rows and slow the run.
BUDGET_SECONDS = 0.06
# A server is idle if it uses less than IDLE_CPU_SECONDS in IDLE_SECONDS.
IDLE_SECONDS = 0.012
IDLE_CPU_SECONDS = 0.0005
SETTLE_TIMEOUT_SECONDS = 30

Operation = Callable[[], object]
Input = TypeVar("Input")


@dataclass(frozen=True)
class Cost:
    client_seconds: float = 0
    server_seconds: float = 0
    # The bytes that the server wrote to sockets and files.
    server_bytes: float = 0

    @property
    def seconds(self) -> float:
        # A coarse CPU clock can measure zero, and callers divide by this.
        return max(self.client_seconds + self.server_seconds, 1e-6)

    def __add__(self, other: "Cost") -> "Cost":
        return Cost(
            self.client_seconds + other.client_seconds, self.server_seconds + other.server_seconds,
            self.server_bytes + other.server_bytes)

    def __truediv__(self, count: int) -> "Cost":
        return Cost(self.client_seconds / count, self.server_seconds / count, self.server_bytes / count)


@dataclass(frozen=True)
class Prepared:
    """An operation that needs a preparation before each call. The preparation is not measured."""

    prepare: Callable[[], Operation]


def prepared(prepare: Callable[[], Input], operation: Callable[[Input], object]) -> Prepared:
    return Prepared(lambda: functools.partial(operation, prepare()))


@dataclass(frozen=True)
class Meter:
    """Counts this process, its finished children and the process `helper` as the client."""

    server: int | None = None
    helper: int | None = None

    def measure(self, operation: Operation | Prepared, *, most: int = 200, warm: bool = True) -> Cost:
        """Returns the mean of up to `most` calls. With `warm`, an unmeasured call comes first."""
        if warm:
            (operation.prepare() if isinstance(operation, Prepared) else operation)()
        total, count = Cost(), 0
        while count < most and total.seconds < BUDGET_SECONDS:
            if isinstance(operation, Prepared):
                cost, calls = self._repeat(operation.prepare(), 1)
            else:
                cost, calls = self._repeat(operation, most - count)
            total, count = total + cost, count + calls
        return total / count

    def settle(self) -> None:
        """Waits until the server has finished its background work."""
        deadline = time.monotonic() + SETTLE_TIMEOUT_SECONDS
        while self.server and time.monotonic() < deadline:
            before = self._server_seconds()
            time.sleep(IDLE_SECONDS)
            # A thread can exit while its state is read.
            with contextlib.suppress(OSError):
                threads = Path(f"/proc/{self.server}/task").glob("*/stat")
                states = {thread.read_text().rpartition(") ")[2][0] for thread in threads}
                if self._server_seconds() - before < IDLE_CPU_SECONDS and not states & {"R", "D"}:
                    return

    def _repeat(self, operation: Operation, most: int) -> tuple[Cost, int]:
        self.settle()
        written, server, client = self._server_bytes(), self._server_seconds(), self._client_seconds()
        operation()
        calls = 1
        while calls < most and self._client_seconds() + self._server_seconds() < client + server + BUDGET_SECONDS:
            operation()
            calls += 1
        client = self._client_seconds() - client
        self.settle()
        return Cost(client, self._server_seconds() - server, self._server_bytes() - written), calls

    def _client_seconds(self) -> float:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        helper = cpu_seconds(self.helper) if self.helper else 0
        return time.process_time() + children.ru_utime + children.ru_stime + helper

    def _server_seconds(self) -> float:
        return cpu_seconds(self.server) if self.server else 0

    def _server_bytes(self) -> int:
        return int(re.findall(r"wchar: (\d+)", Path(f"/proc/{self.server}/io").read_text())[0]) if self.server else 0
