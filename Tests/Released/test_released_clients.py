"""Released clients work with the current hub. test_current_clients.py runs their tests with the current clients."""

import shutil
import subprocess

import pytest
from nested_tests import run_nested, run_released
from releases import RELEASES, ROOT, TYPESCRIPT_TESTS, extract, extract_python_client, releases_with

pytestmark = pytest.mark.real_time

CLIENT = ROOT / "clients/python"

# Imports the current client before the release's own can be found, and leaves out tests that use private names.
WITH_CURRENT_CLIENT = r"""
import inspect, re, sys, unittest
sys.path.insert(0, sys.argv[1])
import moaiflow
assert moaiflow.__file__.startswith(sys.argv[1])
sys.path.pop(0)
suites = unittest.defaultTestLoader.loadTestsFromName("test_moaiflow")
tests = [
    test for suite in suites for test in suite
    if not re.search(r"\._[A-Za-z]|lossy\(", inspect.getsource(getattr(test, test._testMethodName)))]
assert len(tests) > 10
sys.exit(not unittest.TextTestRunner(verbosity=2).run(unittest.TestSuite(tests)).wasSuccessful())
"""

# One test fails whenever the hub gains a route. Two expect a new swarm to refuse values above 512 KiB.
OUTDATED_TYPESCRIPT_TESTS = (
    "each of the hub's routes has a method or a reason",
    "a rejection has the hub's code and details",
    "an edit that makes a document too large is undone",
)
# These files check the release's own protocol, parser, packaging and transport.
NOT_HUB_TESTS = {"copy-vectors.test.js", "json.test.js", "package.test.js", "transport.test.js"}
# Node 20 has no --test-skip-pattern, and it runs every test if the pattern matches their parent, "<root>".
TYPESCRIPT_SELECTION = f"--test-name-pattern=^(?!(<root>|{'|'.join(OUTDATED_TYPESCRIPT_TESTS)})$)"
# Every `make test` runs the client of the latest release. The others are in the shares.
QUICK_RELEASES = ("de6dcbf1",)


def for_each(releases):
    assert releases
    cases = [pytest.param(name, marks=() if name in QUICK_RELEASES else pytest.mark.slow) for name in releases]
    return pytest.mark.parametrize("release", cases)


@for_each(RELEASES)
@pytest.mark.lengthy
def test_a_released_python_client_passes_its_tests(release, tmp_path, capfd):
    """§10.1, with hubs that are killed."""
    run_released(extract_python_client(release, tmp_path) / "test_moaiflow.py", capfd)


@pytest.mark.slow
@pytest.mark.parametrize("client", [CLIENT / "src", CLIENT], ids=["package", "single file"])
def test_the_current_client_passes_the_tests_of_the_first_version(client, tmp_path):
    run_nested("-c", WITH_CURRENT_CLIENT, client, folder=extract_python_client("0.2.0", tmp_path))


@pytest.mark.slow
@for_each(releases_with(TYPESCRIPT_TESTS))
@pytest.mark.lengthy
def test_a_released_typescript_client_passes_its_tests(release, tmp_path):
    node = subprocess.run([ROOT / "Tools/node.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if node.returncode or not shutil.which("tsc"):
        pytest.skip("there is no Node 20 or no tsc")
    # Some tests read files outside the client's folder.
    client = extract(release, tmp_path) / "clients/typescript"
    subprocess.run(["tsc", "--project", client], check=True)
    tests = [file for file in tmp_path.glob(TYPESCRIPT_TESTS) if file.name not in NOT_HUB_TESTS]
    assert tests
    subprocess.run([f"{node.stdout.strip()}/node", "--test", TYPESCRIPT_SELECTION, *tests], check=True)
