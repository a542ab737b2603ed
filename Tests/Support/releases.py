"""Reads the release from the git history. A test skips if the history lacks it."""

import os
import shutil
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Programs that follow the user docs of this commit keep working.
RELEASE = "5acd8fd9"


def extract(folder: Path, *paths: str) -> Path:
    """Writes these files and folders of the release into `folder`, and returns it."""
    git = ["git", "-C", str(ROOT)]
    if subprocess.run([*git, "cat-file", "-e", RELEASE], capture_output=True, check=False).returncode:
        raise unittest.SkipTest(f"the git history does not have the release {RELEASE}; run 'git fetch --unshallow'")
    archive = subprocess.check_output([*git, "archive", RELEASE, *paths])
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return folder


def node_environment() -> dict[str, str]:
    """The environment for the tests of a TypeScript client."""
    node = subprocess.run([ROOT / "Tools/node.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if node.returncode or not shutil.which("tsc"):
        raise unittest.SkipTest("there is no Node 20 or no tsc")
    return os.environ | {"PATH": node.stdout.strip() + os.pathsep + os.environ["PATH"]}
