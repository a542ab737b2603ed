"""The client's generated files, and the client as an installed package with types."""

import inspect
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import httptools
import moaiflow
import pytest
from bare_python import run_bare

FOLDER = Path(__file__).resolve().parents[1]
ROOT = FOLDER.parent.parent
# The tools that `make lint` installs.
TOOLS = ROOT / ".build-python" / "bin"
BUILD_OUTPUT = shutil.ignore_patterns("build", "*.egg-info", "__pycache__")

PROGRAM = """
from collections.abc import Iterator

from moaiflow import AsyncHub, Batch, Hub, HubError, Lease, LeaseLost, Member, Reading, Swarm, Unreachable, Written


async def handle(lease: Lease) -> int:
    return lease.attempt


async def first_key() -> str:
    async with AsyncHub() as hub:
        await hub.swarm().join("ann").work(handle, until_empty=True)
        return await anext(hub.swarm().state.keys())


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


def source_files(folder: Path) -> set[Path]:
    files = [*folder.glob("moaiflow/**/*.py"), *folder.glob("moaiflow/py.typed")]
    return {path.relative_to(folder) for path in files}


class PackageTests(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def test_the_generated_files_are_up_to_date(self) -> None:
        checked = run(sys.executable, ROOT / "Tools/generate-python", "--check")
        self.assertEqual(checked.returncode, 0, checked.stderr)

    @pytest.mark.slow
    def test_the_drift_check_notices_an_edit_and_the_generator_undoes_it(self) -> None:
        shutil.copytree(FOLDER, self.folder / "clients/python", ignore=BUILD_OUTPUT)
        (self.folder / "Tools").mkdir()
        generator = shutil.copy(ROOT / "Tools/generate-python", self.folder / "Tools")
        name = "src/moaiflow/_sync/tasks.py"
        edited = self.folder / "clients/python" / name
        edited.write_text("EDITED = True\n")
        self.assertIn(name, run(sys.executable, generator, "--check").stderr)
        self.assertEqual(run(sys.executable, generator).returncode, 0)
        self.assertEqual(edited.read_bytes(), (FOLDER / name).read_bytes())

    def test_both_clients_need_only_httptools(self) -> None:
        done = run_bare("import moaiflow; moaiflow.Hub(); moaiflow.AsyncHub(); print('imported')")
        self.assertEqual(done.stdout, "imported\n", done.stderr)

    @pytest.mark.slow
    def test_the_demo_has_a_python_agent_if_the_client_is_installed(self) -> None:
        environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
        done = run(os.environ["MOAI_FLOW"], "demo", "--agents", "2", "--seconds", "1", env=environment, cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("pythonista", done.stdout)

    def test_both_clients_have_the_same_methods_and_arguments(self) -> None:
        def interface(cls: type) -> dict[str, list[str]]:
            methods = inspect.getmembers(cls, inspect.isfunction)
            return {name: list(inspect.signature(method).parameters) for name, method in methods if name[0] != "_"}

        for name in moaiflow.__all__:
            if name.startswith("Async"):
                twin = getattr(moaiflow, name.removeprefix("Async"))
                self.assertEqual(interface(getattr(moaiflow, name)), interface(twin))

    def test_help_shows_all_that_is_there_for_users(self) -> None:
        """and `import *` brings it"""
        public = {
            name for name, value in vars(moaiflow).items()
            if getattr(value, "__module__", "").startswith("moaiflow") and not name.startswith("_")}
        self.assertEqual(sorted(public), sorted(moaiflow.__all__))
        self.assertEqual([name for name in public if not getattr(moaiflow, name).__doc__], [])

    @unittest.skipUnless((TOOLS / "mypy").exists(), "`make lint` was not run, so the package was NOT built")
    @pytest.mark.slow
    def test_installed_it_has_types(self) -> None:
        """that a user's own `mypy --strict` takes, and uses"""
        # Building leaves files beside the sources.
        source = self.folder / "source"
        shutil.copytree(FOLDER, source, ignore=BUILD_OUTPUT)
        made = run(TOOLS / "python", "-m", "venv", "--without-pip", self.folder / "user")
        self.assertEqual(made.returncode, 0, made.stderr)
        packages = next((self.folder / "user").glob("lib/python*/site-packages"))
        installed = run(
            TOOLS / "pip", "install", "--no-index", "--no-deps", "--no-build-isolation", "--target", packages, source)
        self.assertEqual(installed.returncode, 0, installed.stderr)
        self.assertNotIn("eprecat", installed.stdout + installed.stderr)
        self.assertEqual(source_files(packages), source_files(FOLDER / "src"))
        self.assertIn("[pytest11]\nmoaiflow = moaiflow.pytest_plugin", next(packages.glob("*/entry_*.txt")).read_text())
        self.assertIn("\nRequires-Dist: httptools>=", next(packages.glob("*/METADATA")).read_text())
        (packages / "httptools").symlink_to(Path(httptools.__file__).parent)
        python = self.folder / "user" / "bin" / "python"
        self.assertEqual(run(python, "-c", "import moaiflow", cwd=self.folder).returncode, 0)
        program = self.folder / "program.py"
        rightly, wrongly = "Hub().swarm().join('bob').claim()[0]", "'task-7'"
        for lease, code, said in ((rightly, 0, "no issues"), (wrongly, 1, 'expected "Lease[Any]"')):
            program.write_text(PROGRAM % lease)
            options = ["--strict", "--python-executable", python, "--cache-dir", self.folder / "cache"]
            checked = run(TOOLS / "mypy", *options, program, cwd=self.folder)
            self.assertEqual(checked.returncode, code, checked.stdout)
            self.assertRegex(checked.stdout, re.escape(said))


if __name__ == "__main__":
    unittest.main()
