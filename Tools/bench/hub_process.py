"""Starts and stops the hub of a benchmark."""

import contextlib
import select
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

TIMEOUT_SECONDS = 300


def cpu_seconds(pid: int) -> float:
    # Linux's clock_getcpuclockid, which Python lacks.
    return time.clock_gettime(~pid << 3 | 2)


class HubProcess:
    """A hub that listens on a free loopback port."""

    def __init__(
        self, program: Path | str, data: Path, *options: str, environment: Mapping[str, str] | None = None
    ) -> None:
        command = [str(program), "serve", "--data", str(data), "--port", "0", "--log-level", "error", *options]
        self._process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
        self.pid = self._process.pid
        output = self._process.stdout
        assert output
        line = output.readline() if select.select([output], [], [], TIMEOUT_SECONDS)[0] else ""
        if not line.startswith("listening on "):
            self.kill()
            sys.exit(f"error: the hub did not start: {' '.join(command)}")
        self.url = line.split()[-1]
        self.port = int(self.url.rpartition(":")[2])

    def cpu_seconds(self) -> float:
        return cpu_seconds(self.pid)

    def stop(self) -> None:
        """The hub saves a checkpoint, and moves SQLite's write-ahead log into the database."""
        self._process.terminate()
        try:
            self._process.wait(TIMEOUT_SECONDS)
        finally:
            self.kill()

    def kill(self) -> None:
        with self._process:
            self._process.kill()


@contextlib.contextmanager
def running_hub(program: Path | str, data: Path, environment: Mapping[str, str] | None = None) -> Iterator[HubProcess]:
    hub = HubProcess(program, data, environment=environment)
    try:
        yield hub
    finally:
        hub.stop()
