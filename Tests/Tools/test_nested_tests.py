"""A released test gets exactly one more attempt."""

import contextlib
import textwrap
import unittest
from types import SimpleNamespace

import pytest
from nested_tests import run_released

# Leaves the output captured, so that these planned warnings do not appear in the suite's log.
QUIET = SimpleNamespace(disabled=contextlib.nullcontext)


def sample(folder, failures, extra=""):
    """Writes a test file whose test `test_a` fails this many times. Each test appends its name to the file `ran`."""
    file = folder / "test_sample.py"
    file.write_text(textwrap.dedent(f"""
        import pathlib, unittest

        def record(name):
            with open("ran", "a") as ran:
                print(name, file=ran)
            return pathlib.Path("ran").read_text().split().count(name)

        class Sample(unittest.TestCase):
            def test_a(self):
                assert record("a") > {failures}, "planned failure"

            def test_ab(self):
                record("ab")

        class Other(unittest.TestCase):
            {extra}

            def test_c(self):
                pass
        """))
    return file


@pytest.mark.parametrize(("failures", "ran"), [(0, "a ab"), (1, "a ab a")])
def test_only_a_failed_test_runs_again(failures, ran, tmp_path, capsys):
    run_released(sample(tmp_path, failures), QUIET)
    assert (tmp_path / "ran").read_text().split() == ran.split()
    assert ("planned failure" in capsys.readouterr().err) == bool(failures)


def test_a_second_failure_counts(tmp_path):
    with pytest.raises(AssertionError, match="planned failure"):
        run_released(sample(tmp_path, 2), QUIET)


def test_a_failed_fixture_is_not_hidden(tmp_path):
    with pytest.raises(AssertionError, match="ZeroDivisionError"):
        run_released(sample(tmp_path, 1, "setUpClass = classmethod(lambda cls: 1 / 0)"), QUIET)


def test_a_skip_is_not_hidden(tmp_path):
    with pytest.raises(unittest.SkipTest, match="no tool"):
        run_released(sample(tmp_path, 1, "def setUp(self): self.skipTest('no tool')"), QUIET)
