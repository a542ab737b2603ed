"""Follows the quickstart, docs/start/PythonQuickstart.md, in an empty folder. MOAI_FLOW names the binary.

A Python block is saved under the name that the text before it gives. An `sh` block is run, and must print the `text`
block after it, in which `…` matches anything.
"""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 120
# A code block, and the ```text block with its output if that follows immediately.
BLOCK = re.compile(r"^```(\w+)\n([^`]*)^```\n(?:\n```text\n([^`]*)^```\n)?", re.MULTILINE)


class QuickstartTests(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder, home, tools = (Path(scratch.name, name) for name in ("quickstart", "home", "bin"))
        for folder in (self.folder, home, tools):
            folder.mkdir()
        (tools / "moai-flow").symlink_to(Path(os.environ["MOAI_FLOW"]).resolve())
        # A link would leave the tests' virtual environment, which has pydantic.
        (tools / "python3").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        (tools / "python3").chmod(0o755)

        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("MOAI_FLOW")}
        self.environment |= {
            "HOME": str(home), "PATH": f"{tools}{os.pathsep}{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT / "clients/python/src")}
        self.addCleanup(self.run_commands, "moai-flow stop --data swarm-data")

    def run_commands(self, commands: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["bash", "-e", "-c", commands], cwd=self.folder, env=self.environment, capture_output=True, text=True,
            timeout=TIMEOUT, check=False)

    def test_the_quickstart_prints_what_the_page_shows(self) -> None:
        page = (ROOT / "docs/start/PythonQuickstart.md").read_text(encoding="utf-8")
        installation, *steps = blocks = list(BLOCK.finditer(page))
        checked = len(blocks) + sum(block[3] is not None for block in blocks)
        self.assertEqual(2 * checked, page.count("```"), "a code block was skipped")
        # The installation needs PyPI, so the environment stands for it.
        self.assertRegex(installation[2], r"pip install \S+/clients/python pydantic\n")

        position = installation.end()
        for block in steps:
            language, code, output = block.groups("")
            instructions, position = page[position:block.start()], block.end()
            if language == "python":
                (name,) = re.findall(r"Save\s+this\s+as\s+`(\w+\.py)`", instructions)
                (self.folder / name).write_text(code, encoding="utf-8")
            else:
                result = self.run_commands(code)
                self.assertEqual(result.returncode, 0, code + result.stderr)
                self.assertNotIn("Traceback", result.stderr)
                expected = ".*".join(map(re.escape, output.split("…")))
                self.assertRegex(result.stdout, re.compile(rf"\A{expected}\Z", re.DOTALL), code)


if __name__ == "__main__":
    unittest.main()
