"""Runs unittest tests in another process, for example with another version of `moaiflow`."""

import os
import re
import subprocess
import sys
import unittest


def run_nested(*arguments, folder=None, **variables):
    """Runs Python with these arguments, which must make unittest verbose. Passes on its failures and its skips."""
    environment = os.environ | {"PYTHONPATH": ""} | variables
    command = [sys.executable, "-B", "-W", "ignore", *arguments]
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=800, check=False)
    assert done.returncode == 0, done.stderr
    assert re.search(r"^Ran [1-9]", done.stderr, re.MULTILINE), done.stderr
    if re.search(r"^OK \(.*skipped=", done.stderr, re.MULTILINE):
        raise unittest.SkipTest("; ".join(sorted(set(re.findall(r"skipped ['\"](.*)['\"]", done.stderr)))))
