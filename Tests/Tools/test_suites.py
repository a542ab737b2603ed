"""Tools/test reports every failure and skip, and every test belongs to a suite."""

import os
import re
import shlex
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
node: ; @node --test --import ./cpu-times.mjs sample.test.js
counted: ; @echo >>.build/count
editing: ; @echo >>source
"""
SAMPLE = """
import unittest
class Sample(unittest.TestCase):
    def test_passes(self): pass
    def test_skips(self): self.skipTest("there is no root")
    def test_fails(self):
        with self.subTest("first"): self.fail()
"""
MARKED = """
import pytest

@pytest.fixture(autouse=True)
def note(request):
    with open("ran", "a") as file:
        print(request.node.name, file=file)

def test_quick(): pass
@pytest.mark.real_time
def test_timed(): pass
@pytest.mark.slow
@pytest.mark.essential
def test_essential(): pass
@pytest.mark.slow
@pytest.mark.benchmark
def test_speed(): pass
@pytest.mark.slow
@pytest.mark.parametrize("row", range(9))
def test_slow(row): pass
@pytest.mark.slow
@pytest.mark.real_time
@pytest.mark.parametrize("row", range(9))
def test_slow_and_timed(row): pass
"""
BUSY = """
import subprocess, sys
WORK = [sys.executable, "-uc", "import time\\nwhile time.process_time() < 0.3: pass\\nprint()\\ninput()"]
children = []

def test_ended_child(): subprocess.run(WORK, input=b"\\n")
def test_running_child():
    children.append(subprocess.Popen(WORK, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    children[0].stdout.readline()
def test_idle(): children[0].communicate(b"\\n")
"""
BUSY_IN_NODE = """
const {spawn, spawnSync} = require("node:child_process");
const {once} = require("node:events");
const {test} = require("node:test");
const work = ["-e", "while (process.cpuUsage().user < 300_000); console.log(); process.stdin.resume()"];
let child;

test("ended", () => spawnSync(process.execPath, work));
test("running", () => once((child = spawn(process.execPath, work)).stdout, "data"));
test("idle", () => child.stdin.end());
"""
GIT = "git -c user.name=ann -c user.email=ann@example.com"
REPOSITORY = "git init --quiet; printf '.build*\\n__pycache__\\n' >.gitignore"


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


def test_each_stage_prints_its_result_before_the_next_one_starts(run):
    lines = [line for line in run("Tools/test 'build good' bad").stdout.splitlines() if line.startswith("Stage")]
    assert [line.partition(" after ")[0] for line in lines] == [
        "Stage 1 of 2 runs build good", "Stage 1 of 2 passed", "Stage 2 of 2 runs bad", "Stage 2 of 2 FAILED"]


@pytest.mark.skipif(sys.platform != "linux", reason="CPU times are read from /proc")
def test_the_cpu_time_of_a_test_includes_its_running_and_ended_children(run, tmp_path):
    (tmp_path / "test_sample.py").write_text(BUSY)
    assert run("Tools/test python").returncode == 0
    rows = [line.split() for line in (tmp_path / ".build/test-results/cpu-times.txt").read_text().splitlines()]
    seconds = {name.removeprefix("test_sample."): float(figure) for figure, name in rows}
    assert min(seconds["test_ended_child"], seconds["test_running_child"]) > 0.25 > seconds["test_idle"]
    assert rows[-1][1] == "test_sample.test_idle"


@pytest.mark.skipif(sys.platform != "linux", reason="CPU times are read from /proc")
def test_the_cpu_time_of_a_typescript_test_includes_its_children(run, tmp_path):
    node = subprocess.run([ROOT / "Tools/node.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if node.returncode:
        pytest.skip("there is no Node 20")
    shutil.copy(ROOT / "clients/typescript/test/support/cpu-times.js", tmp_path / "cpu-times.mjs")
    (tmp_path / "sample.test.js").write_text(BUSY_IN_NODE)
    assert run(f"PATH={shlex.quote(node.stdout.strip())}:$PATH Tools/test node").returncode == 0
    rows = [line.split() for line in (tmp_path / ".build/test-results/cpu-times.txt").read_text().splitlines()]
    seconds = {name: float(figure) for figure, _file, name in rows}
    assert min(seconds["ended"], seconds["running"]) > 0.25 > seconds["idle"]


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


def test_five_shares_run_each_slow_test_once(run, tmp_path):
    (tmp_path / "Tests/test_marked.py").write_text(MARKED)

    def tests_of(suite):
        result = run(f": >ran; WORKERS=0 REAL_TIME_WORKERS=0 Tools/test {suite}")
        assert result.returncode == 0, result.stdout
        return (tmp_path / "ran").read_text().split()

    assert tests_of("python-process") == ["test_quick", "test_essential"]
    assert tests_of("python-real-time") == ["test_timed"]
    shares = [tests_of(f"share-{number}") for number in range(1, 6)]
    assert sorted(test for share in shares for test in share) == [
        f"{name}[{row}]" for name in ("test_slow", "test_slow_and_timed") for row in range(9)]
    assert [len(share) for share in shares] == [2, 4, 4, 4, 4]
    assert tests_of("python-process-1") == ["test_quick", "test_essential", shares[0][0]]
    assert tests_of("python-real-time-1") == ["test_timed", shares[0][1]]


@pytest.mark.parametrize("marker", ["slow", "real_time"])
def test_a_failure_of_either_kind_fails_its_area(run, tmp_path, marker):
    (tmp_path / "Tests/Hub").mkdir()
    (tmp_path / "Tests/Hub/test_bad.py").write_text(f"import pytest\n@pytest.mark.{marker}\ndef test_bad(): assert 0")
    assert run("make --old-file=test-tools python-hub WORKERS=0 REAL_TIME_WORKERS=0").returncode == 2


def test_the_commit_chooses_the_share(run):
    share = "python3 Tools/suites/shares.py"
    assert run(share).stdout == "1\n"
    commit = f"{GIT} commit --quiet --allow-empty --message next"
    dates = "export GIT_AUTHOR_DATE=2020-01-01T00:00Z GIT_COMMITTER_DATE=2020-01-01T00:00Z"
    shares = run(f"{REPOSITORY}; {dates}; for _ in $(seq 20); do {commit}; {share}; done").stdout.split()
    assert set(shares) == set("12345")
    assert run(share).stdout.strip() == shares[-1]


def test_resuming_skips_only_suites_that_passed_with_the_same_sources(run, tmp_path):
    def count(before=""):
        result = run(f"{before} Tools/test --resume build 'counted bad'")
        assert verdicts(result) == {"build": "passed", "counted": "passed", "bad": "FAILED", "total": "FAILED"}
        assert "runs build" in result.stdout and re.search("runs.* bad", result.stdout)
        return len((tmp_path / ".build/count").read_text())

    assert [count(), count()] == [1, 2], "without git, the sources are unknown"
    assert [count(f"{REPOSITORY};"), count()] == [3, 3]
    assert count(f"git add .; {GIT} commit --quiet --message first;") == 3
    assert [count("echo new >source;"), count()] == [4, 4]
    assert count("rm test_sample.py;") == 5
    assert count("SEEDS=7") == 6


@pytest.mark.parametrize("suite", ["skipping", "editing"])
def test_resuming_repeats_a_suite_that_skipped_a_test_or_whose_sources_changed(run, suite):
    assert run(f"{REPOSITORY}; : >source; Tools/test {suite}").returncode == 0
    assert f"runs {suite}" in run(f": >source; Tools/test --resume {suite}").stdout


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
