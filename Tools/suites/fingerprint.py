"""Identifies the inputs of a test suite, so that `make test-all` can skip a suite that has passed with them."""

from __future__ import annotations

import hashlib
import os
import subprocess
from pathlib import Path

# The variables that change what a suite checks.
SETTINGS = (
    "CASES", "CASES_EACH", "CI", "FUZZ_SECONDS", "HUBS", "MOAI_FLOW", "MOAI_FLOW_THOROUGH", "MOMENTS", "PYTEST_ADDOPTS",
    "ROUNDS", "RUNNER_SEED", "SEED", "SEEDS", "STEPS", "TARGET", "TEST_PYTHON",
)


def fingerprint() -> str | None:
    """Hashes the settings and every file that git does not ignore. Returns None outside a git repository."""
    listing = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], capture_output=True, check=False
    )
    if listing.returncode:
        return None
    digest = hashlib.sha256(repr([os.environ.get(name) for name in SETTINGS]).encode())
    for name in sorted(set(listing.stdout.split(b"\0"))):
        path = Path(os.fsdecode(name))
        if path.is_file():
            is_executable = os.access(path, os.X_OK)
            digest.update(name + bytes([0, is_executable]) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()
