"""The client is one file to copy, and a package with types where it is installed."""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import use_package  # noqa: F401

# isort: split
import moaiflow

FOLDER = Path(__file__).resolve().parent
# What `make lint` has installed.
TOOLS = FOLDER.parent.parent / ".build-python" / "bin"

PROGRAM = """
from collections.abc import Iterator

from moaiflow import Answer, Batch, Hub, HubError, Lease, LeaseLost, Member, Reading, Swarm, Unreachable, Work, Written


def batches(swarm: Swarm) -> Iterator[Batch]:
    news = swarm.state.follow()
    yield next(news)
    news.close()


def work(member: Member, lease: Lease) -> int:
    seen: Reading | None = member.state.read("n")
    written: Written = member.state.set("n", {"a": 1}, base=seen.cursor if seen else None)
    try:
        with member.working(lease) as task:
            task.complete(written.reading)
    except (LeaseLost, HubError, Unreachable) as error:
        print(error)
    return written.revision


work(Hub("http://127.0.0.1:8420", patience=1).swarm().join("ann"), %s)
"""


def run(*command: object, **options: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(part) for part in command], capture_output=True, text=True, check=False, **options)


class PackageTests(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def test_the_file_alone_is_the_client(self) -> None:
        shutil.copy(FOLDER / "moaiflow.py", self.folder)
        names = ", ".join(moaiflow.__all__)
        done = run(sys.executable, "-S", "-B", "-c", f"from moaiflow import {names}", cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_help_shows_all_that_is_there_for_users(self) -> None:
        """and `import *` brings it"""
        public = {
            name for name, value in vars(moaiflow).items()
            if getattr(value, "__module__", "").startswith("moaiflow") and not name.startswith("_")}
        self.assertEqual(sorted(public), sorted(moaiflow.__all__))
        self.assertEqual([name for name in public if not getattr(moaiflow, name).__doc__], [])

    @unittest.skipUnless((TOOLS / "mypy").exists(), "`make lint` was not run, so the package was NOT built")
    def test_installed_it_has_types(self) -> None:
        """that a user's own `mypy --strict` takes, and uses"""
        # Building leaves files beside the sources.
        source = self.folder / "source"
        shutil.copytree(FOLDER, source, ignore=shutil.ignore_patterns("build", "*.egg-info", "__pycache__"))
        made = run(TOOLS / "python", "-m", "venv", "--without-pip", self.folder / "user")
        self.assertEqual(made.returncode, 0, made.stderr)
        packages = next((self.folder / "user").glob("lib/python*/site-packages"))
        installed = run(
            TOOLS / "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "--target", packages, source)
        self.assertEqual(installed.returncode, 0, installed.stderr)
        self.assertNotIn("eprecat", installed.stdout + installed.stderr)
        files = sorted(path.name for path in (packages / "moaiflow").iterdir() if path.is_file())
        self.assertEqual(files, ["__init__.py", "py.typed"])
        python = self.folder / "user" / "bin" / "python"
        self.assertEqual(run(python, "-c", "import moaiflow", cwd=self.folder).returncode, 0)
        program = self.folder / "program.py"
        rightly, wrongly = "Hub().swarm().join('bob').claim()[0]", "'task-7'"
        for lease, code, said in ((rightly, 0, "no issues"), (wrongly, 1, 'expected "Lease"')):
            program.write_text(PROGRAM % lease)
            options = ["--strict", "--python-executable", python, "--cache-dir", self.folder / "cache"]
            checked = run(TOOLS / "mypy", *options, program, cwd=self.folder)
            self.assertEqual(checked.returncode, code, checked.stdout)
            self.assertRegex(checked.stdout, re.escape(said))


if __name__ == "__main__":
    unittest.main()
