"""Another process that has a store open."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

PROGRAM = """
import sys
from moaiflow import Hub

url, key, folder = sys.argv[1:]
with Hub(url).swarm().join("alice").state.copy(key, store=folder) as copy:
    copy.save()
    print("open", flush=True)
    sys.stdin.read()
"""


@contextlib.contextmanager
def held_by_another_process(url: str, key: str, folder: Path) -> Iterator[None]:
    command = [sys.executable, "-c", PROGRAM, url, key, str(folder)]
    with subprocess.Popen(command, cwd=Path(__file__).parent, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"open\n"
        yield
