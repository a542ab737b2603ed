"""Programs that use a release's public Python and TypeScript declarations pass a type check with today's clients."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from python_api import KNOWN_MODULES
from releases import extract, releases_with

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PYTHON_CLIENT = ROOT / "clients/python/src"
# Repairing one of these would break the next release's programs. The changelog lists them.
TYPESCRIPT_BREAKS = {
    "66b4355b": {"SyncReport (built)"},
    "9dea53e0": {"CopyChange (built)", "DocumentEdit (read)", "MergeRule (read)"},
}


def python_errors(client, statements, folder):
    """Returns mypy's message for each statement that has an error."""
    modules = {"typing", *KNOWN_MODULES, *re.findall(r"^print\((.*)\.\w+\)$", statements, re.MULTILINE)}
    lines = [f"import {', '.join(sorted(modules))}", "from collections import abc", *statements.splitlines()]
    (folder / "program.py").write_text("\n".join(lines))
    options = ["--config-file=", "--no-site-packages", "--follow-imports=silent", f"--cache-dir={os.devnull}"]
    done = subprocess.run(
        [sys.executable, "-m", "mypy", *options, "program.py"], cwd=folder, env=os.environ | {"MYPYPATH": str(client)},
        capture_output=True, text=True, check=False)
    errors = re.findall(r"^program.py:(\d+): error: (.*)", done.stdout, re.MULTILINE)
    assert done.returncode == bool(errors), done.stdout + done.stderr
    return {lines[int(number) - 1]: message for number, message in errors}


def replace(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def test_released_python_declarations_still_hold(tmp_path):
    errors = python_errors(PYTHON_CLIENT, (HERE / "python-api.txt").read_text(), tmp_path)
    assert not errors, "\n".join(f"{statement}\n    {message}" for statement, message in errors.items())


@pytest.mark.skipif(sys.version_info < (3, 11), reason="listing the overloads needs Python 3.11")
@pytest.mark.slow
def test_exactly_the_planted_python_breaks_are_found(tmp_path):
    statements = subprocess.check_output([sys.executable, HERE / "python_api.py", PYTHON_CLIENT], text=True)
    client = shutil.copytree(PYTHON_CLIENT, tmp_path / "client")
    replace(client / "moaiflow/_async/locks.py", "force: bool", "forced: bool")
    replace(client / "moaiflow/_documents/writes.py", "dropped_count: int", "dropped_count: int | None")
    replace(client / "moaiflow/langgraph/_store.py", "def sweep_ttl(self", "def sweep_ttl(self, limit: int")
    errors = python_errors(client, statements, tmp_path)
    assert {each.rpartition(" it.")[2].partition("(")[0] for each in errors} == {"unlock", "dropped_count", "sweep_ttl"}


@pytest.fixture(scope="module")
def typescript_client():
    if not shutil.which("tsc") or subprocess.run([ROOT / "Tools/node.sh"], check=False).returncode:
        pytest.skip("there is no Node 20 or no tsc")
    subprocess.run([ROOT / "Tools/typescript", "build"], check=True)
    return ROOT / "clients/typescript/dist"


def typescript_errors(released, current):
    node = subprocess.check_output([ROOT / "Tools/node.sh"], text=True).strip() + "/node"
    compiler = Path(shutil.which("tsc")).resolve().parents[1]
    return json.loads(subprocess.check_output([node, HERE / "typescript-api.cjs", compiler, released, current]))


@pytest.mark.parametrize("release", releases_with("clients/typescript/tsconfig.json"))
def test_released_typescript_declarations_still_hold(release, typescript_client, tmp_path):
    project = extract(release, tmp_path, "clients/typescript")
    declarations = tmp_path / "declarations"
    subprocess.run(["tsc", "--project", project, "--emitDeclarationOnly", "--outDir", declarations], check=True)
    errors = typescript_errors(declarations, typescript_client)
    assert errors.keys() == TYPESCRIPT_BREAKS.get(release, set()), json.dumps(errors, indent=2)


@pytest.mark.slow
def test_exactly_the_planted_typescript_breaks_are_found(typescript_client, tmp_path):
    client = shutil.copytree(typescript_client, tmp_path / "client")
    replace(client / "copy/copy.d.ts", "end: number, text: string", "end: number, text: string, more: number")
    replace(client / "copy/changes.d.ts", "isOwn: boolean", "isOwn?: boolean")
    replace(client / "policies.d.ts", "refuseDrops?", "refusesDrops?")
    assert typescript_errors(typescript_client, client).keys() == {
        "SynchronizedCopy.replaceText", "CopyChange.isOwn", "SetPolicyOptions.refuseDrops"}
