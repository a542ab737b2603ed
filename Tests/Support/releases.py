"""Reads the clients of earlier releases from the git history. A test skips if the history lacks its release."""

import fnmatch
import functools
import re
import shutil
import subprocess
import sys
import types
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SAMPLES = ROOT / "Tests/Released"
# Every other release's sample is named after its commit.
COMMITS = {"0.2.0": "d77477c0"}
# Only the stored data of these commits is tested.
DATA_ONLY = {"48a1813", "588c4a6", "e988d57"}
RELEASES = sorted(
    {path.name for path in SAMPLES.iterdir() if re.fullmatch("[0-9a-f]{7,}", path.name)} - DATA_ONLY | COMMITS.keys())
TYPESCRIPT_TESTS = "clients/typescript/test/*.test.js"
# This released test can end before its copy has its last outcome, and its proxy then closes before its client.
RACING_FILE = "clients/typescript/test/copy-texts.test.js"
RACING_TEST_END = "request.text.length, 0) < 500 * 200);\n"


def git(*arguments):
    return subprocess.run(["git", "-C", ROOT, *arguments], capture_output=True, check=False)


@functools.cache
def _paths(release):
    """Empty if the history lacks the release."""
    return git("ls-tree", "-r", "--name-only", COMMITS.get(release, release)).stdout.decode().splitlines()


def _commit(release):
    if not _paths(release):
        raise unittest.SkipTest(f"the git history does not have the release {release}; run 'git fetch --unshallow'")
    return COMMITS.get(release, release)


def _read(*arguments):
    done = git(*arguments)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def releases_with(*patterns):
    """A release that is missing from the history stays in the list, so that its test is reported as skipped."""
    return [
        release for release in RELEASES
        if not _paths(release) or any(fnmatch.filter(_paths(release), pattern) for pattern in patterns)]


def extract(release, folder, path="."):
    """Writes the release's files under `path` into `folder`, and returns their place there."""
    subprocess.run(["tar", "-x", "-C", folder], input=_read("archive", _commit(release), path), check=True)
    if (racing := Path(folder, RACING_FILE)).exists():
        text = racing.read_text(encoding="utf-8")
        racing.write_text(text.replace(RACING_TEST_END, f"{RACING_TEST_END}  await copy.flush();\n"), encoding="utf-8")
    return Path(folder, path)


def extract_python_client(release, folder):
    """Returns a folder with the release's single-file client and its tests.

    A test file in the release's sample replaces the original. That of 0713955 has longer leases, for busy machines.
    """
    client = extract(release, folder, "clients/python")
    for file in (SAMPLES / release).glob("test_*.py"):
        shutil.copy(file, client)
    return client


@functools.cache
def import_python_client(release):
    """Returns the release's single-file client as a module, under a name that leaves `moaiflow` to the current one."""
    file = f"{_commit(release)}:clients/python/moaiflow.py"
    name = f"moaiflow_{_commit(release)}"
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(_read("show", file), file, "exec"), vars(module))  # noqa: S102
    return module
