"""`moai-flow replicas send` delivers the unsent writes of each release's replica folder exactly once."""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

SAMPLES = sorted(folder.parent for folder in Path(__file__).parent.glob("*/replica"))


@pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: sample.name)
def test_the_unsent_writes_arrive_once(sample: Path, tmp_path: Path) -> None:
    """Each replica has put a field into `letters`, and has spent 1 of `budget`, without sending either.

    The swarm has refused one earlier write of it, so the command exits with 1.
    """
    data = shutil.copytree(sample / "swarm-data", tmp_path / "data")
    (data / "tokens.json").chmod(0o600)
    replica, second_copy = (shutil.copytree(sample / "replica", tmp_path / name) for name in ("replica", "copy"))

    def run(*arguments: str | Path, status: int = 0) -> str:
        command = [os.environ["MOAI_FLOW"], *arguments, "--data", data]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == status, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout

    def values() -> dict[str, Any]:
        keys = json.loads(run("state", "list", "--values", "--swarm", "research", "--json"))["keys"]
        return {key["state_key"]: key["value"] for key in keys}

    before = values()
    assert before["budget"] == 6 and "letters" not in before
    # The folder names the swarm `default`, although it has exchanged with `research`.
    assert not run("replicas", "send", replica, status=2)
    for folder, count in ((replica, 2), (replica, 0), (second_copy, 0)):
        report = json.loads(run("replicas", "send", folder, "--swarm", "research", "--json", status=1))
        assert (report["sent"], report["doubtful"], report["unsent"]) == (count, [], [])
        assert [write["code"] for write in report["refused"]] == ["type_mismatch"]
        assert values() == before | {"budget": 5, "letters": {"state": "unsent"}}
    run("check")
