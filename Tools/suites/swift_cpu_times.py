"""Prints the CPU time of each Swift test with its child processes, with the costliest test first. It needs Linux.

usage: swift_cpu_times.py TEST_BINARY [ARGUMENT...]      such as --filter NAME

The tests share one process, so they run one at a time here. Exits with the status of the tests.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys

from process_times import tree_seconds


def measure(binary: str, arguments: list[str]) -> tuple[dict[str, float], int]:
    """Returns the seconds of each test function, and the exit status."""
    reader, writer = os.pipe()
    options = ["--testing-library", "swift-testing", "--no-parallel"]
    options += ["--event-stream-version", "0", "--event-stream-output-path", f"/dev/fd/{writer}"]
    process = subprocess.Popen([binary, *options, *arguments], pass_fds=[writer], stdout=sys.stderr)
    os.close(writer)
    times: dict[str, float] = {}
    previous = 0.0
    with open(reader, "rb") as events:
        for line in events:
            event = json.loads(line)["payload"]
            if event["kind"] == "runEnded":
                break
            if event["kind"] in ("runStarted", "testEnded"):
                now = tree_seconds(process.pid)
                # A function's ID ends with its place in the source, and a suite's ID has no slash.
                if name := event.get("testID", "").rpartition("/")[0]:
                    times[name] = max(0, now - previous)
                previous = now
    return times, process.wait()


if __name__ == "__main__":
    measured, status = measure(sys.argv[1], sys.argv[2:])
    for test in sorted(measured, key=measured.__getitem__, reverse=True):
        print(f"{measured[test]:7.2f}  {test}")
    sys.exit(status)
