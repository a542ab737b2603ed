"""The API check rejects a new enum case if a released program could switch over the enum without a default."""

import subprocess
import sys
from pathlib import Path

import pytest

CHECK = [sys.executable, Path(__file__).parents[1] / "Released/symbols.py"]


def symbol_graph(folder, attribute, cases):
    folder.mkdir()
    (folder / "a.swift").write_text(f"public struct Vote {{ {attribute}\npublic enum Step {{ {cases} }} }}")
    options = ["-emit-module", "-module-name", "MoaiFlow", "-emit-symbol-graph", "-emit-symbol-graph-dir", "."]
    subprocess.run(["swiftc", *options, "a.swift"], cwd=folder, check=True)
    return folder


@pytest.mark.parametrize(
    ("released", "current", "is_rejected"),
    [
        ("", "", True),
        ("@frozen", "@frozen", True),
        ("", "@nonexhaustive(warn)", True),
        ("@nonexhaustive(warn)", "@nonexhaustive(warn)", True),
        ("@nonexhaustive", "@nonexhaustive", False),
    ],
)
def test_a_new_case(released, current, is_rejected, tmp_path):
    api = tmp_path / "api.txt"
    old = symbol_graph(tmp_path / "old", released, "case cast(Int)")
    api.write_bytes(subprocess.check_output([*CHECK, old]))
    subprocess.run([*CHECK, old, api], check=True)
    new = symbol_graph(tmp_path / "new", current, "case cast(Int), close; indirect case undo(of: Step)")
    result = subprocess.run([*CHECK, new, api], capture_output=True, text=True, check=False)
    assert result.returncode == is_rejected
    named = [line.split(" :: ")[0].split()[-1] for line in result.stdout.splitlines()]
    assert named == (["Vote.Step.close", "Vote.Step.undo(of:)"] if is_rejected else [])
