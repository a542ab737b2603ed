"""Runs unittest tests in another process, for example with another version of `moaiflow`."""

import os
import re
import subprocess
import sys
import unittest


def run_nested(*arguments, folder=None, **variables):
    """Runs Python with these arguments, which must make unittest verbose. Passes on its failures and its skips."""
    done = _run(arguments, folder, variables)
    _require_success(done)
    _pass_on_skips(done)


def run_released(file, capfd, **variables):
    """Runs a release's test file, and repeats its failed tests once, with a warning.

    These tests cannot be changed, and some depend on timing. For example, 0713955 kills a hub 4 s after the hub has
    counted a stream, and its client reconnects only if the stream was open for 4 s by the client's own measurement.
    """
    arguments = ["-m", "unittest", "-v", file.stem]
    first = _run(arguments, file.parent, variables)
    last = first
    if failed := list(re.finditer(r"^(?:FAIL|ERROR): (\w+) ", first.stderr, re.MULTILINE)):
        with capfd.disabled():
            print(f"warning: tests of {file} failed, and run again:", file=sys.stderr)
            print(first.stderr[failed[0].start():], file=sys.stderr)
        # A failure outside a test, as in `setUpClass`, has prevented an unknown number of tests.
        assert all(match[1].startswith("test") for match in failed), first.stderr
        last = _run([*arguments, *(f"-k*.{match[1]}" for match in failed)], file.parent, variables)
    _require_success(last)
    _pass_on_skips(first)


def _run(arguments, folder, variables):
    environment = os.environ | {"PYTHONPATH": ""} | variables
    command = [sys.executable, "-B", "-W", "ignore", *arguments]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=800, check=False
    )


def _require_success(done):
    assert done.returncode == 0, done.stderr
    assert re.search(r"^Ran [1-9]", done.stderr, re.MULTILINE), done.stderr


def _pass_on_skips(done):
    if re.search(r"^(OK|FAILED) \(.*skipped=", done.stderr, re.MULTILINE):
        raise unittest.SkipTest("; ".join(sorted(set(re.findall(r"skipped ['\"](.*)['\"]", done.stderr)))))
