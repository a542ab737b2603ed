"""Builds Examples/MainJob as a user would: in a package of its own, outside the checkout."""

import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
EXAMPLE = ROOT / "Examples" / "MainJob"


def test_the_example_has_fewer_than_80_lines() -> None:
    assert len((EXAMPLE / "Sources" / "main.swift").read_text().splitlines()) < 80


@pytest.mark.slow
@pytest.mark.lengthy
@pytest.mark.share(number=1)
@pytest.mark.timeout(2400)
def test_the_example_runs_outside_the_checkout_with_two_packages(tmp_path: Path) -> None:
    package = tmp_path / "MainJob"
    shutil.copytree(EXAMPLE, package, ignore=shutil.ignore_patterns(".*", "Package.resolved"))
    manifest = package / "Package.swift"
    manifest.write_text(manifest.read_text().replace('"../.."', f'"{ROOT}"'))

    command = ["swift", "build", "-debug-info-format", "none"]
    build = subprocess.run(command, cwd=package, capture_output=True, text=True, check=False)
    assert build.returncode == 0, build.stdout + build.stderr
    output = subprocess.check_output([package / ".build" / "debug" / "MainJob"], text=True, timeout=180)

    assert output == (EXAMPLE / "output.txt").read_text()
    assert {path.name for path in (package / ".build" / "checkouts").iterdir()} <= {"GRDB.swift", "swift-collections"}
