"""A nested run hides no failure, no skip and no empty selection."""

import unittest
from pathlib import Path

import pytest
from nested_tests import run_nested


def run_sample(folder: Path, member: str) -> None:
    (folder / "test_sample.py").write_text(f"import unittest\nclass Sample(unittest.TestCase):\n    {member}\n")
    run_nested("-m", "unittest", "-v", "test_sample", folder=folder)


def test_a_success_passes(tmp_path: Path) -> None:
    run_sample(tmp_path, "def test_a(self): pass")


@pytest.mark.parametrize(
    ("member", "error", "text"),
    [
        ("def test_a(self): self.fail('planned failure')", AssertionError, "planned failure"),
        ("def test_a(self): self.skipTest('no tool')", unittest.SkipTest, "no tool"),
        ("pass", AssertionError, "Ran 0 tests"),
    ],
)
def test_any_other_result_is_passed_on(member: str, error: type[Exception], text: str, tmp_path: Path) -> None:
    with pytest.raises(error, match=text):
        run_sample(tmp_path, member)
