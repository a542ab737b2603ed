"""Runs test_moaiflow.py against the generated `moaiflow.py`. All other tests use the package."""

from pathlib import Path

import pytest
from nested_tests import run_nested


@pytest.mark.slow
def test_the_single_file_works_with_a_hub():
    tests = Path(__file__).resolve().parent
    run_nested("-m", "unittest", "-v", "test_moaiflow", folder=tests, PYTHONPATH=str(tests.parent))
