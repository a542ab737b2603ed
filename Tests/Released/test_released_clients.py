"""Released clients work with the current hub. test_current_clients.py runs their tests with the current clients."""

import shutil
import subprocess
from pathlib import Path

import pytest
from nested_tests import run_nested, run_released

pytestmark = pytest.mark.real_time

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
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
# Node 20 has no --test-skip-pattern, and it runs every test if the pattern matches their parent, "<root>".
TYPESCRIPT_TESTS = f"--test-name-pattern=^(?!(<root>|{'|'.join(OUTDATED_TYPESCRIPT_TESTS)})$)"
# Every `make test` runs the client of the latest release. The others are in the shares.
QUICK_RELEASES = ("18c58109",)


def releases_with(name):
    releases = sorted(path.parent.name for path in HERE.glob(f"*/{name}"))
    assert releases
    cases = [pytest.param(name, marks=() if name in QUICK_RELEASES else pytest.mark.slow) for name in releases]
    return pytest.mark.parametrize("release", cases)


@releases_with("test_moaiflow.py")
@pytest.mark.lengthy
def test_a_released_python_client_passes_its_tests(release, capfd):
    """§10.1, with hubs that are killed."""
    run_released(HERE / release / "test_moaiflow.py", capfd)


@pytest.mark.slow
@pytest.mark.parametrize("client", [CLIENT / "src", CLIENT], ids=["package", "single file"])
def test_the_current_client_passes_the_tests_of_the_first_version(client):
    """This sample is not named after a commit, so test_current_clients.py cannot find it in the history."""
    run_nested("-c", WITH_CURRENT_CLIENT, client, folder=HERE / "0.2.0")


@pytest.mark.slow
@releases_with("typescript")
@pytest.mark.lengthy
def test_a_released_typescript_client_passes_its_tests(release, tmp_path):
    node = subprocess.run([ROOT / "Tools/node.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if node.returncode or not shutil.which("tsc"):
        pytest.skip("there is no Node 20 or no tsc")
    client = shutil.copytree(HERE / release / "typescript", tmp_path / "client")
    subprocess.run(["tsc", "--project", client], check=True)
    tests = list(client.glob("test/*.test.js"))
    assert tests
    subprocess.run([f"{node.stdout.strip()}/node", "--test", TYPESCRIPT_TESTS, *tests], check=True)
