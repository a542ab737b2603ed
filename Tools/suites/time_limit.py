"""Runs a command with a time limit, like GNU `timeout --foreground`, which macOS lacks. Exits with 124 at the limit.

usage: time_limit.py SECONDS COMMAND...
"""

import contextlib
import signal
import subprocess
import sys


def run(seconds: float, command: list[str]) -> int:
    process = subprocess.Popen(command)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: process.send_signal(received))
    with contextlib.suppress(subprocess.TimeoutExpired):
        status = process.wait(seconds)
        return status if status >= 0 else 128 - status
    # SIGINT lets `swift test` stop the test process that it started.
    process.send_signal(signal.SIGINT)
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(5)
    process.kill()
    return 124


if __name__ == "__main__":
    sys.exit(run(float(sys.argv[1]), sys.argv[2:]))
