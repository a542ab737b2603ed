"""The JetStream store that a release wrote gives the same answers, has its history, and takes new writes."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hub import serving
from moaiflow import Edit, Hub
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from test_stored import difference

SAMPLES = sorted(Path(__file__).parent.glob("*/nats"))

pytestmark = [
    pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server"),
    pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: sample.parent.name),
    pytest.mark.real_time,
]


@pytest.fixture
def engine(sample: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The URL of a server that runs on a copy of the sample."""
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.closing(Servers(stored=sample)) as servers:
        yield servers.url


def run(*arguments: str) -> list[Any]:
    command = [os.environ["MOAI_FLOW"], *arguments, "--json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{arguments}: {done.stdout}{done.stderr}"
    return [json.loads(line) for line in done.stdout.splitlines()]


def test_the_store_gives_the_same_answers(sample: Path, engine: str) -> None:
    # The commands use no hub, because a hub would expire the sample's leases and proposals.
    for then in json.loads((sample / "says.json").read_text()):
        assert difference(then["answer"], run(*then["ask"], "--data", engine)) is None, then["ask"]
    run("check", "--data", engine)


def test_a_hub_continues_the_swarms_and_uses_their_history(engine: str, tmp_path: Path) -> None:
    with serving(os.environ["MOAI_FLOW"], tmp_path, "--engine", engine) as url, contextlib.closing(Hub(url)) as hub:
        default, trimmed, documents = (hub.swarm(name).join("ann") for name in ("default", "trimmed", "documents"))
        default.state.increment("counter")
        trimmed.state.increment("kept")
        assert (default.state.value("counter"), trimmed.state.value("kept")) == (43, 6)
        assert default.swarm.task(default.add_task("new")["id"])["payload"] == "new"
        documents.state.edit("plan", Edit.append("/log", "new"))
        # Ann has capitalized the word before the checkpoint.
        documents.state.undo("guide", agent="ann")
        assert documents.state.value("guide") == "one\n"
    assert run("state", "get", "plan", "--swarm", "documents", "--data", engine)[0]["value"]["log"] == ["a", "b", "new"]
    run("check", "--data", engine)
