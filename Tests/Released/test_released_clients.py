"""The release's Python and TypeScript clients run the examples of its docs against today's hub."""

import os
import subprocess
from pathlib import Path

import pytest
from nested_tests import run_nested
from releases import extract, node_environment

pytestmark = pytest.mark.real_time


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    return extract(tmp_path, "LICENSE", "README.md", "Tests/Docs", "Tools", "clients", "docs")


def test_the_python_client_runs_its_examples(checkout: Path) -> None:
    path = os.pathsep.join(str(checkout / "clients/python" / folder) for folder in ("src", "tests"))
    tests = ["test_python_examples", "test_program_tutorial"]
    run_nested("-m", "unittest", "-v", *tests, folder=checkout / "Tests/Docs", PYTHONPATH=path)


def test_the_typescript_client_runs_its_examples(checkout: Path) -> None:
    command = ["node", "--test", "--test-reporter=spec", "clients/typescript/test/package.test.js"]
    subprocess.run(command, cwd=checkout, env=node_environment(), check=True)
