"""Checks that the generated pages in docs/reference match the binary and the sources.

    Tools/pytest Tests/Docs/test_reference.py
"""

import os
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TOOL = ROOT / "Tools/reference"


def check(*options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-B", TOOL, os.environ["MOAI_FLOW"], "--check", *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


class ReferenceTests(unittest.TestCase):
    def test_the_pages_are_up_to_date(self) -> None:
        result = check()
        self.assertEqual(result.returncode, 0, "\n" + result.stdout + result.stderr)

    @pytest.mark.slow
    def test_an_edited_page_fails_the_check_and_stays_as_it_is(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            shutil.copytree(ROOT / "docs/reference", folder, dirs_exist_ok=True)
            page = Path(folder, "Errors.md")
            page.write_text("edited\n")
            result = check("--folder", folder)
            self.assertEqual(result.returncode, 1)
            self.assertIn("Errors.md is out of date", result.stderr)
            self.assertEqual(page.read_text(), "edited\n")

    def test_an_error_code_without_a_sentence_is_rejected(self) -> None:
        tool = runpy.run_path(str(TOOL))
        del tool["ERRORS"]["lease_lost"]
        with self.assertRaisesRegex(SystemExit, "describe 'lease_lost' in ERRORS"):
            tool["errors_page"]()
