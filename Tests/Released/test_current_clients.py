"""Each release's client tests and examples pass with the current clients, apart from those in differences.txt.

A test extracts the release from the git history, and replaces the sources of its clients with the current ones.
Most client tests are the same in several releases. Unless the run is thorough, only the latest of those runs them.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest
from real_hub import RealHub
from releases import COMMITS, RELEASES, TYPESCRIPT_TESTS, extract, git, releases_with
from sampling import IS_THOROUGH

pytestmark = [pytest.mark.slow, pytest.mark.real_time]

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]

PYTHON_PARTS = {
    "blocking": ["clients/python/test_*.py"],
    "async": ["clients/python/async_tests/test_*.py"],
    "frameworks": ["Tests/Clients/test_langgraph.py", "Tests/Frameworks/test_*.py"],
    "guides": ["Tests/Docs/test_python_examples.py", "Tests/Docs/test_program_tutorial.py"],
}
# These files check the release's own layout, packaging, generated files and protocol, or only repeat other files with
# another client.
NOT_PROGRAMS = {
    "test_copy_vectors.py", "test_layers.py", "test_package.py", "test_routes.py", "test_shared.py",
    "test_single_file.py", "test_types.py",
}
# The arguments after the hub's address. The tests of the frameworks run the other examples.
EXAMPLE_ARGUMENTS = {"worker.py": ["bob", "2", "2"], "decide.py": []}
CURRENT_SOURCES = [
    "clients/python/src", "clients/python/moaiflow.py", "clients/python/pyproject.toml", "clients/typescript/src",
    "clients/typescript/package.json", "clients/typescript/tsconfig.json",
]
IMPORT_PATH = ["clients/python/src", "clients/python", "Examples/Python", "Tests/Clients"]
TEST_PATH = [*IMPORT_PATH, "clients/python/async_tests", "Tests/Frameworks", "Tests/Support"]
PYTEST_SETTINGS = f"""[pytest]
addopts = --import-mode=importlib --tb=short -q --disable-plugin-autoload -p timeout -p no:warnings -p no:logging
  -p xdist --dist loadfile
pythonpath = {" ".join(TEST_PATH)}
timeout = 200
"""
# Some tests put the folder of the single file first on sys.path. They must still get the package.
CONFTEST = f"""
import inspect, os, pathlib, sys, moaiflow
assert moaiflow.__file__.startswith(os.path.abspath("clients/python/src"))
sys.path += {[str(path) for path in ROOT.glob(".build-coding-agents/lib/python*/site-packages")]!r}

def pytest_collection_modifyitems(items):
    later = pathlib.Path("later-tests.txt").read_text(encoding="utf-8")
    expected = pathlib.Path("expected-failures.txt").read_text(encoding="utf-8").splitlines()

    def runs_later(item):
        # A generated test or a test of examples can check something else with the same source.
        is_plain = item.function.__name__ == item.name and "example" not in item.nodeid
        return is_plain and item.name not in expected and inspect.getsource(item.function) in later

    items[1:] = [item for item in items[1:] if not runs_later(item)]
"""


def by_commit(releases):
    """Leaves out 0.2.0, whose tests test_released_clients.py runs with the current client."""
    return [release for release in releases if release not in COMMITS]


def later_tests(release, patterns):
    """The text of the matching files in all later releases. Empty in a thorough run."""
    later = [name for name in by_commit(RELEASES) if name != release and is_ancestor(release, name)]
    if IS_THOROUGH or not later:
        return ""
    excluded = [f":!*/{name}" for name in NOT_PROGRAMS]
    return git("grep", "-h", "--no-line-number", "--text", "-e", "", *later, "--", *patterns, *excluded).stdout.decode()


def is_ancestor(earlier, later):
    return git("merge-base", "--is-ancestor", earlier, later).returncode == 0


@pytest.fixture
def checkout(release, tmp_path):
    extract(release, tmp_path)
    for name in CURRENT_SOURCES:
        if (ROOT / name).is_dir():
            shutil.rmtree(tmp_path / name, ignore_errors=True)
            shutil.copytree(ROOT / name, tmp_path / name)
        else:
            shutil.copy(ROOT / name, tmp_path / name)
    follow_moved_modules(tmp_path)
    return tmp_path


def follow_moved_modules(checkout):
    """Released tests import private modules, such as `moaiflow._retry`, from the time before the package had layers."""
    modules = (ROOT / "clients/python/src/moaiflow").glob("_*/[a-z]*.py")
    places = {
        f"_{path.stem}": (path.parent.name, path.stem)
        for path in modules if path.parent.name not in ("_async", "_sync", "_files")}

    def moved_name(match):
        return ".".join(["moaiflow", *places.get(match[1], [match[1]])])

    def moved_imports(match):
        return "\n".join(
            f"from moaiflow.{places[name][0]} import {places[name][1]} as {name}" if name in places
            else f"from moaiflow import {name}" for name in match[1].split(", "))

    for path in [*checkout.glob("clients/python/*.py"), *checkout.glob("clients/python/async_tests/*.py"),
                 *checkout.glob("Tests/Frameworks/*.py"), *checkout.glob("Tests/Support/*.py")]:
        if path.name != "moaiflow.py":
            text = re.sub(r"moaiflow\.(_[a-z_]+)", moved_name, path.read_text(encoding="utf-8"))
            text = re.sub(r"(?m)^from moaiflow import ((?:\w+, )*_\w+)$", moved_imports, text)
            path.write_text(text, encoding="utf-8")


def run(checkout, *command, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "MOAI_FLOW_"))}
    environment["PYTHONPATH"] = os.pathsep.join(str(checkout / folder) for folder in IMPORT_PATH)
    environment["PATH"] += os.pathsep + str(ROOT / ".build-tools/bin")
    return subprocess.run(
        command, cwd=checkout, env=environment | variables, capture_output=True, text=True, timeout=850, check=False)


def known_differences(release, part):
    lines = (HERE / "differences.txt").read_text(encoding="utf-8").splitlines()
    rows = [line.split(" | ") for line in lines if line and not line.startswith("#")]
    return {name for releases, in_part, name, _reason in rows if release in releases.split() and in_part == part}


def allow_fewer_requests(checkout):
    """Concurrent saves can share a request. That depends on timing, so differences.txt cannot list the test."""
    for path in checkout.glob("Tests/Frameworks/test_long_threads.py"):
        text = path.read_text(encoding="utf-8")
        text = text.replace("assertEqual(counts[2:], [6, 6, 6])", "assertLessEqual(max(counts[2:]), 6)")
        path.write_text(text, encoding="utf-8")


def cases_in(report, done):
    assert report.exists(), done.stdout + done.stderr
    # Node copies characters from failures into its report that XML does not allow.
    text = re.sub(r"[^\t\n -\ud7ff]", "?", report.read_text(encoding="utf-8", errors="replace"))
    return list(ElementTree.fromstring(text).iter("testcase"))


def failures(cases):
    return {case.get("name"): part.text for case in cases for part in case if part.tag in ("failure", "error")}


def check_report(report, done, expected):
    """Exactly the expected tests must fail, so that the list keeps no difference that is gone."""
    output = done.stdout + done.stderr
    cases = cases_in(report, done)
    assert any(case.find("skipped") is None for case in cases), output
    failed = failures(cases)
    # The whole output would bury a new failure among the expected ones.
    if unexpected := [f"{name}:\n{text}" for name, text in failed.items() if name not in expected]:
        pytest.fail("\n\n".join(unexpected))
    assert failed.keys() == expected
    assert done.returncode == (1 if expected else 0), output
    reasons = {skip.get("message", "") for case in cases for skip in case.iter("skipped")}
    # The current versions of the thorough tests run in Tests/Frameworks.
    if missing := sorted(reason for reason in reasons if "MOAI_FLOW_THOROUGH" not in reason):
        pytest.skip("; ".join(missing))


@pytest.mark.parametrize(
    ("release", "part"),
    # In this order, the long parts of the latest release go to different shares.
    sorted((release, part) for part, files in PYTHON_PARTS.items() for release in by_commit(releases_with(*files))))
@pytest.mark.lengthy
@pytest.mark.sampled
def test_python(release, part, checkout, capfd):
    files = [path for pattern in PYTHON_PARTS[part] for path in sorted(checkout.glob(pattern))]
    (checkout / "pytest.ini").write_text(PYTEST_SETTINGS)
    (checkout / "conftest.py").write_text(CONFTEST)
    allow_fewer_requests(checkout)
    expected = known_differences(release, part)
    (checkout / "expected-failures.txt").write_text("\n".join(expected), encoding="utf-8")
    # The other parts run the release's guides, which differ even if their tests do not.
    later = later_tests(release, PYTHON_PARTS[part]) if part in ("blocking", "async") else ""
    (checkout / "later-tests.txt").write_text(later, encoding="utf-8")
    report = checkout / "report.xml"
    # The slow tests of the frameworks take many minutes, and their current versions run in Tests/Frameworks.
    selection = "not slow" if part == "frameworks" else ""
    # In one process, the tests of the blocking client would outlast the rest of their share by many minutes.
    workers = 2 if part == "blocking" else 0
    command = [sys.executable, "-m", "pytest", "-m", selection, f"--junit-xml={report}"]
    command += [path for path in files if path.name not in NOT_PROGRAMS]
    done = run(checkout, *command, f"--numprocesses={workers}")
    # Some released tests need a response within 300 ms, and cannot be changed. The current tests get no second attempt.
    if unexpected := {name: text for name, text in failures(cases_in(report, done)).items() if name not in expected}:
        with capfd.disabled():
            print(f"warning: these tests of {release} failed, and run again: {unexpected}", file=sys.stderr)
        report.unlink()
        done = run(checkout, *command, "--last-failed", "--numprocesses=0")
    check_report(report, done, expected)


@pytest.mark.parametrize("release", by_commit(RELEASES))
def test_python_examples(release, checkout):
    hub = RealHub()
    try:
        for name, arguments in EXAMPLE_ARGUMENTS.items():
            done = run(checkout, sys.executable, f"Examples/Python/{name}", f"http://127.0.0.1:{hub.port}", *arguments)
            assert done.returncode == 0 and done.stdout, done.stderr
    finally:
        hub.close()


@pytest.mark.parametrize("release", by_commit(releases_with(TYPESCRIPT_TESTS)))
@pytest.mark.lengthy
@pytest.mark.sampled
def test_typescript(release, checkout):
    """The release's package.test.js compiles and runs the examples of its guides."""
    node = subprocess.run([ROOT / "Tools/node.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if node.returncode or not shutil.which("tsc"):
        pytest.skip("there is no Node 20 or no tsc")
    path = node.stdout.strip() + os.pathsep + os.environ["PATH"]
    # The current types may accept code that the release's rejected.
    types = checkout / "clients/typescript/test/support/types.ts"
    types.write_text(types.read_text().replace("@ts-expect-error", "@ts-ignore"))
    built = run(checkout, "Tools/typescript", "build", PATH=path)
    assert built.returncode == 0, built.stderr
    expected = known_differences(release, "typescript")
    later = later_tests(release, [TYPESCRIPT_TESTS])
    texts = {file: file.read_text(encoding="utf-8") for file in sorted(checkout.glob(TYPESCRIPT_TESTS))}
    files = [
        file for file, text in texts.items()
        if file.name == "package.test.js" or text not in later or any(name in text for name in expected)]
    report = checkout / "report.xml"
    done = run(
        checkout, "node", "--test", "--test-reporter=spec", "--test-reporter-destination=stdout",
        "--test-reporter=junit", f"--test-reporter-destination={report}", *files, PATH=path)
    check_report(report, done, expected)
