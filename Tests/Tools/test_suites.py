"""Tools/test reports every failure and skip, and every test belongs to a suite."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
MAKEFILE = """
include Tools/suites/suites.mk
build: ; @test ! -e broken-build
good: ; @true
bad: ; @echo the cause; false
skipping: ; @echo 'SKIPPED: there is no browser'
crashing: ; @echo '<testsuites>' >$(TEST_RESULTS)/cut.xml
python: ; @Tools/pytest test_sample.py
"""
SAMPLE = """
import unittest
class Sample(unittest.TestCase):
    def test_passes(self): pass
    def test_skips(self): self.skipTest("there is no root")
    def test_fails(self):
        with self.subTest("first"): self.fail()
"""


@pytest.fixture
def run(tmp_path):
    """Runs a shell command in a project that has the real tools and small suites."""
    shutil.copytree(ROOT / "Tools", tmp_path / "Tools")
    for name in ("conftest.py", "pytest.ini"):
        shutil.copy(ROOT / name, tmp_path)
    (tmp_path / "Tests").mkdir()
    (tmp_path / "Tests/allowed-skips.txt").write_text("test_sample.Sample.test_skips  It needs root.\n")
    (tmp_path / "Makefile").write_text(MAKEFILE)
    (tmp_path / "test_sample.py").write_text(SAMPLE)
    environment = {name: os.environ[name] for name in ("PATH", "PYTHONPATH")} | {"TEST_PYTHON": sys.executable}
    return lambda command: subprocess.run(
        command, shell=True, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )


def verdicts(result):
    return dict(re.findall(r"^(\S+) +(passed|FAILED|NOT RUN) ", result.stdout, re.MULTILINE))


def test_later_suites_run_after_a_failure(run):
    result = run("Tools/test 'build bad' crashing good")
    assert result.returncode == 1
    assert verdicts(result) == {
        "build": "passed", "bad": "FAILED", "crashing": "FAILED", "good": "passed", "total": "FAILED"
    }
    assert "the cause" in result.stdout
    assert result.stdout.endswith("To rerun the failures:\n  make bad\n  make crashing\n")


def test_a_failed_build_leaves_no_stale_result(run):
    assert run("Tools/test build good").returncode == 0
    result = run("touch broken-build; Tools/test build good")
    assert result.returncode == 1
    assert verdicts(result) == {"build": "FAILED", "good": "NOT RUN", "total": "FAILED"}


def test_a_skip_is_shown_and_fails_only_in_ci(run):
    result = run("Tools/test skipping")
    assert result.returncode == 0
    assert "skipping (1): there is no browser" in result.stdout
    assert run("CI=true Tools/test skipping").returncode == 1


def test_only_a_listed_skip_passes_in_ci(run):
    command = "CI=true PYTEST_ADDOPTS='-k skips' Tools/test python"
    result = run(command)
    assert result.returncode == 0
    assert "python (1): there is no root" in result.stdout
    assert run(f": >Tests/allowed-skips.txt; {command}").returncode == 1


def test_the_printed_command_reruns_the_failed_test(run):
    command = run("Tools/test python").stdout.splitlines()[-1]
    assert command.endswith("Tools/pytest test_sample.py::Sample::test_fails")
    assert "1 failed" in run(command).stdout


def test_a_suite_that_hangs_is_stopped(run):
    result = run("python3 Tools/suites/record.py out/hang 0.001 sleep 600; python3 Tools/suites/report.py out 1 hang")
    assert verdicts(result)["hang"] == "FAILED"
    assert "hang did not finish within" in result.stdout


@pytest.mark.parametrize(
    ("arguments", "status"),
    [("60 true", 0), ("60 sh -c 'exit 3'", 3), ("60 sh -c 'kill -9 $$'", 137), ("0.1 sleep 600", 124)],
)
def test_the_time_limit_reports_how_the_command_ended(run, arguments, status):
    assert run(f"python3 Tools/suites/time_limit.py {arguments}").returncode == status


@pytest.mark.parametrize(
    ("ending", "status"),
    [
        ("echo '✔ Test run with 1 test passed'", 0),
        ("echo '✘ Test run with 1 test failed'; exit 1", 1),
        ("echo '✔ Test run with 1 test passed'; exit 66", 1),
        ("exit 0", 1),
    ],
)
def test_the_result_of_the_swift_tests_is_read_after_a_truncated_line(run, tmp_path, ending, status):
    program = tmp_path / ".build/debug/moai-flowPackageTests.xctest"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\necho '◇ Test case passing 1 argument'\n{ending}\n")
    program.chmod(0o755)
    assert run("Tools/swift-tests").returncode == status


def in_areas(language):
    rule = f"print: ; @echo $(foreach area,$(AREAS),$({language}.$(area)))"
    command = ["make", "--silent", "--file", "Makefile", "--file", "-", "print"]
    return subprocess.check_output(command, input=rule, cwd=ROOT, text=True).split()


def test_every_python_test_file_is_in_one_area():
    paths = [ROOT / path for path in in_areas("python")]
    for file in [*ROOT.glob("Tests/**/test_*.py"), *ROOT.glob("clients/**/test_*.py")]:
        assert sum(file.is_relative_to(path) for path in paths) == 1, f"add {file} to Tools/suites/suites.mk"


def test_every_swift_test_target_is_in_one_area():
    assert sorted(in_areas("swift")) == sorted(folder.name for folder in ROOT.glob("Tests/*Tests"))
