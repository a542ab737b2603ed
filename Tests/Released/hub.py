"""A hub process for as long as a block runs."""

from __future__ import annotations

import contextlib
import pathlib
import subprocess
from collections.abc import Iterator


@contextlib.contextmanager
def serving(program: str, data: pathlib.Path, *options: str) -> Iterator[str]:
    """The URL of a hub on that folder; it has ended by itself when the block is over."""
    command = [program, "serve", "--data", str(data), "--port", "0", "--log-level", "error", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as hub:
        assert hub.stdout
        try:
            yield hub.stdout.readline().split()[-1]
        finally:
            hub.terminate()
            hub.wait()
