"""Runs one suite, and stores its log, exit status, times and fingerprint in a folder for report.py.

usage: record.py FOLDER MINUTES COMMAND...

The command finds the folder in TEST_RESULTS, and may write JUnit XML files there.
"""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from fingerprint import fingerprint
from suite_results import LOG, STATUS

# Seconds that an interrupted suite gets to stop its servers.
GRACE = 10
# The lines shown from the end of a log as soon as its suite fails.
EARLY_LINES = 30


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends what is left of the suite's process group."""
    for number in (signal.SIGINT, signal.SIGKILL):
        # macOS reports a group that has only zombies with PermissionError.
        with contextlib.suppress(ProcessLookupError, PermissionError, subprocess.TimeoutExpired):
            os.killpg(process.pid, number)
            process.wait(GRACE)


def record(folder: Path, minutes: float, command: list[str]) -> int:
    folder.mkdir(parents=True)
    # A suite must not inherit `-j` or `-k` from the make that runs the suites.
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
    environment["TEST_RESULTS"] = str(folder.absolute())
    sources = fingerprint()
    start = time.monotonic()
    with (folder / LOG).open("a") as log:
        process = subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
        )
        try:
            status = process.wait(minutes * 60)
        except subprocess.TimeoutExpired:
            status = 124
            print(f"error: {folder.name} did not finish within {minutes:g} minutes", file=log)
        finally:
            stop(process)
    seconds = time.monotonic() - start
    times = os.times()
    result = {
        "status": status,
        "seconds": seconds,
        "cpu_seconds": times.children_user + times.children_system,
        # A suite whose sources changed while it ran has tested neither version.
        "fingerprint": sources if sources == fingerprint() else None,
    }
    (folder / STATUS).write_text(json.dumps(result))
    print(f"{seconds:5.0f} s  {folder.name}", f"FAILED, see {folder / LOG}" if status else "passed")
    if status:
        # The table has more of the log, but CI may stop the run before the table is printed.
        print(*(folder / LOG).read_text(errors="replace").splitlines()[-EARLY_LINES:], sep="\n")
    return status


if __name__ == "__main__":
    for interruption in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(interruption, lambda number, _: sys.exit(128 + number))
    sys.exit(record(Path(sys.argv[1]), float(sys.argv[2]), sys.argv[3:]))
