"""Starts the servers of a benchmark on loopback."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

START_TIMEOUT = 30


@contextlib.contextmanager
def serving(command: list[str], folder: Path, ready: str, user: str | None = None) -> Iterator[int]:
    """Starts a command that ends with its port option, and yields the port once its log contains `ready`."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    path = folder / f"{port}.log"
    with (
        path.open("w") as log,
        subprocess.Popen([*command, str(port)], stdout=log, stderr=log, cwd=folder, user=user) as server,
    ):
        try:
            deadline = time.monotonic() + START_TIMEOUT
            while ready not in path.read_text():
                if server.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"error: {command[0]} did not start:\n{path.read_text()}")
                time.sleep(0.05)
            yield port
        finally:
            server.send_signal(signal.SIGINT)


def postgres(folder: Path) -> contextlib.AbstractContextManager[int]:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    # PostgreSQL refuses to run as root.
    user = "nobody" if os.geteuid() == 0 else None
    if user:
        shutil.chown(folder, user)
    create = [f"{programs}/initdb", "-D", "pg", "-U", "bench", "-A", "trust", "-E", "UTF8", "--no-sync"]
    subprocess.run(create, cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL)
    command = [f"{programs}/postgres", "-D", "pg", "-h", "127.0.0.1", "-k", "", "-c", "jit=off", "-p"]
    return serving(command, folder, "ready to accept", user)
