"""Runs the guide's examples and the resume example, and checks the installation of the extras."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from bare_python import run_bare
from harness import CLIENT, ROOT, HubTestCase

EXAMPLES = ROOT / "Examples" / "Python"
DOCUMENTED_ADDRESS = "http://127.0.0.1:8420"


def run(*command, path=(), folder=None):
    environment = {name: value for name, value in os.environ.items() if name != "MOAI_FLOW_TOKEN"}
    environment |= {"PYTHONPATH": os.pathsep.join(map(str, path)), "PYTHONDONTWRITEBYTECODE": "1"}
    return subprocess.run(
        command, env=environment, cwd=folder, capture_output=True, text=True, timeout=900, check=False)


class GuideTests(HubTestCase):
    def output(self, *command, **options):
        result = run(*command, **options)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout.splitlines()

    def check_guide(self, python, **options):
        page = (ROOT / "docs/work/Frameworks.md").read_text(encoding="utf-8")
        blocks = re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
        self.assertEqual(len(blocks), 2)
        for block in blocks:
            # An example that relied on the default address would reach the developer's own hub.
            self.assertEqual(re.findall(r"Hub\((.*?)\)", block), [f'"{DOCUMENTED_ADDRESS}"'])
            source = block.replace(DOCUMENTED_ADDRESS, self.url).replace(".swarm()", f".swarm({self.swarm.name!r})")
            expected = re.findall(r"^ *print\(.*\) +# (.*)$", block, re.MULTILINE)
            self.assertEqual(self.output(python, "-c", source, **options), expected)

    def test_the_examples_print_what_their_comments_say(self):
        self.check_guide(sys.executable, path=sys.path)

    @pytest.mark.slow
    def test_a_killed_graph_resumes_in_another_process(self):
        self.assertEqual(self.output(sys.executable, EXAMPLES / "langgraph_resume.py", self.url, path=sys.path), [
            "first process: research",
            "first process: draft",
            "first process: review",
            "the first process exited with status -9",
            "second process: review",
            "research by first, draft by first, review by second",
        ])

    def test_a_missing_extra_names_the_pip_command(self):
        for extra in ("langgraph", "claude"):
            result = run_bare(f"import moaiflow.{extra}")
            self.assertRegex(result.stderr.splitlines()[-1], rf"^ImportError: .* pip install 'moaiflow\[{extra}\]'$")

    @pytest.mark.slow
    def test_the_extras_install_from_the_wheel(self):
        """It needs PyPI."""
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            # Building leaves files beside the sources.
            shutil.copytree(CLIENT, folder / "source", ignore=shutil.ignore_patterns("build", "*.egg-info"))
            build = [sys.executable, "-m", "pip", "wheel", "--no-deps", "--no-build-isolation", "./source"]
            self.output(*build, folder=name)
            (wheel,) = folder.glob("moaiflow-*.whl")
            self.output(sys.executable, "-m", "venv", folder / "user")
            python = folder / "user" / "bin" / "python"
            self.output(python, "-m", "pip", "install", "--no-compile", f"{wheel}[langgraph]")
            self.output(python, "-c", "import moaiflow.langgraph", folder=name)
            self.output(python, "-m", "pip", "install", "--no-compile", f"{wheel}[claude]")
            self.check_guide(python, folder=name)
