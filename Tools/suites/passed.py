"""Prints the suites that have passed with the current sources and settings.

usage: passed.py FOLDER SUITE...

A suite counts only if it skipped no test that it could run with more tools or with root.
"""

import sys
from pathlib import Path

from fingerprint import fingerprint
from report import allowed_skips
from suite_results import Suite, Verdict, read_suite


def has_passed(suite: Suite, sources: str) -> bool:
    is_complete = {skip.test for skip in suite.skips} <= allowed_skips()
    return suite.verdict is Verdict.PASSED and is_complete and suite.fingerprint == sources


if __name__ == "__main__":
    if current := fingerprint():
        print(*(name for name in sys.argv[2:] if has_passed(read_suite(Path(sys.argv[1], name)), current)))
