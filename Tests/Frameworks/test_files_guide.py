"""Runs the examples of docs/work/ShareFiles.md, and checks the installation of its extras."""

import contextlib
import io
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from bare_python import run_bare
from harness import CLIENT, ROOT, HubTestCase

DOCUMENTED_ADDRESS = "http://127.0.0.1:8420"


class FilesGuideTests(HubTestCase):
    def program(self):
        """Returns the guide's blocks as one program for this test's swarm, and the output in their comments."""
        page = (ROOT / "docs/work/ShareFiles.md").read_text(encoding="utf-8")
        source = "".join(re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL))
        # An example that relied on the default address would reach the developer's own hub.
        self.assertEqual(set(re.findall(r"Hub\((.*?)\)", source)), {f'"{DOCUMENTED_ADDRESS}"'})
        source = source.replace(DOCUMENTED_ADDRESS, self.url).replace(".swarm()", f".swarm({self.swarm.name!r})")
        return source, re.findall(r"^print\(.*\) +# (.*)$", source, re.MULTILINE)

    def output(self, *command, folder):
        # -I ignores the PYTHONPATH of the tests.
        result = subprocess.run(
            [command[0], "-I", *command[1:]], cwd=folder, capture_output=True, text=True, timeout=900, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout.splitlines()

    def test_the_examples_print_what_their_comments_say(self):
        pytest.importorskip("deepagents", reason="deepagents needs Python 3.11")
        source, expected = self.program()
        with contextlib.redirect_stdout(io.StringIO()) as output:
            exec(source, {})  # noqa: S102, another process would spend seconds on imports
        self.assertEqual(output.getvalue().splitlines(), expected)

    def test_a_missing_extra_names_the_pip_command(self):
        for extra in ("deepagents", "anthropic"):
            result = run_bare(f"import moaiflow.{extra}")
            self.assertRegex(result.stderr.splitlines()[-1], rf"^ImportError: .* pip install 'moaiflow\[{extra}\]'$")

    @pytest.mark.slow
    @pytest.mark.skipif(sys.version_info < (3, 11), reason="deepagents needs Python 3.11")
    def test_the_extras_install_from_the_wheel(self):
        """It needs PyPI."""
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            # Building leaves files beside the sources.
            shutil.copytree(CLIENT, folder / "source", ignore=shutil.ignore_patterns("build", "*.egg-info"))
            build = ["-m", "pip", "wheel", "--no-deps", "--no-build-isolation", "./source"]
            self.output(sys.executable, *build, folder=folder)
            (wheel,) = folder.glob("moaiflow-*.whl")
            self.output(sys.executable, "-m", "venv", "user", folder=folder)
            python = folder / "user" / "bin" / "python"
            for extra in ("anthropic", "deepagents"):
                self.output(python, "-m", "pip", "install", "--no-compile", f"{wheel}[{extra}]", folder=folder)
                self.output(python, "-c", f"import moaiflow.{extra}", folder=folder)
            source, expected = self.program()
            self.assertEqual(self.output(python, "-c", source, folder=folder), expected)
