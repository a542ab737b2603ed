"""Runs the tests of the released clients against the current client, as a package and as the single file.

    MOAI_FLOW=$PWD/.build/debug/moai-flow python3 clients/python/check_released.py
"""

import subprocess
import sys
import unittest
from pathlib import Path

CLIENT = Path(__file__).resolve().parent
RELEASES = sorted(path.parent for path in (CLIENT.parents[1] / "Tests/Released").glob("*/test_moaiflow.py"))

# Imports the current client before the release's own can be found, and leaves out tests that use private names.
RUNNER = r"""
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
sys.exit(not unittest.TextTestRunner(warnings="ignore").run(unittest.TestSuite(tests)).wasSuccessful())
"""


class ReleasedTests(unittest.TestCase):
    def check(self, release: Path, client: Path) -> None:
        with self.subTest(release.name):
            done = subprocess.run(
                [sys.executable, "-B", "-c", RUNNER, client], cwd=release, capture_output=True, text=True, timeout=900,
                check=False)
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_package_passes_the_tests_of_each_release(self) -> None:
        self.assertTrue(RELEASES)
        for release in RELEASES:
            self.check(release, CLIENT / "src")

    def test_the_single_file_passes_the_tests_of_the_first_version(self) -> None:
        self.check(CLIENT.parents[1] / "Tests/Released/0.2.0", CLIENT)


if __name__ == "__main__":
    unittest.main()
