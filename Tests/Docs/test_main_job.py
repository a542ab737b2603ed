"""Runs `make quickstart` as a newcomer would, in a copy of the checkout without a build."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "Examples" / "MainJob"


def test_each_scene_has_at_most_30_lines():
    lengths = {path.name: len(path.read_text().splitlines()) for path in EXAMPLE.glob("Sources/*.swift")}
    assert lengths and max(lengths.values()) <= 30, lengths


@pytest.mark.slow
@pytest.mark.lengthy
@pytest.mark.share(number=1)
@pytest.mark.timeout(2400)
def test_quickstart_prints_its_story_with_three_packages(tmp_path):
    # The folder's name must not matter.
    checkout = tmp_path / "my clone"
    shutil.copytree(ROOT, checkout, ignore=shutil.ignore_patterns(".*", "Package.resolved", "dist", "__pycache__"))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}

    done = subprocess.run(
        ["make", "quickstart"], cwd=checkout, env=environment, capture_output=True, text=True, check=False)

    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.endswith((EXAMPLE / "output.txt").read_text())
    build = checkout / ".build-quickstart"
    assert {path.name for path in (build / "checkouts").iterdir()} == {"GRDB.swift", "swift-collections", "swift-log"}
    assert not list(build.glob("debug/Modules/MoaiFlowHub.*"))
