"""Talks to a driver, the small program that calls one client library. README.md describes the protocol."""

import json
import subprocess
import threading
from collections.abc import Mapping, Sequence
from typing import Any


class DriverProcess:
    def __init__(self, command: Sequence[str], environment: Mapping[str, str], log: str) -> None:
        self._lines: list[str] = []
        self._calls = 0
        with open(log, "wb") as errors:
            self._process = subprocess.Popen(
                command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                encoding="utf-8")
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def send(self, operation: str, arguments: Mapping[str, Any]) -> int:
        """Starts a call, and returns its id."""
        assert self._process.stdin
        self._calls += 1
        self._process.stdin.write(json.dumps({"id": self._calls, "op": operation, **arguments}) + "\n")
        self._process.stdin.flush()
        return self._calls

    def messages(self, call: int) -> list[dict[str, Any]]:
        """The driver's reports about a call so far."""
        if self._process.poll() is not None:
            raise RuntimeError(f"the driver exited with status {self._process.returncode}")
        return [message for message in map(json.loads, list(self._lines)) if message["id"] == call]

    def close(self) -> None:
        assert self._process.stdin and self._process.stdout
        self._process.kill()
        self._process.wait()
        self._reader.join()
        self._process.stdin.close()
        self._process.stdout.close()

    def _read(self) -> None:
        assert self._process.stdout
        for line in self._process.stdout:
            self._lines.append(line)
