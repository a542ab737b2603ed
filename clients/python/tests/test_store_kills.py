"""Kills both clients at random points, online and offline, and restores their stores from older backups."""

import collections
import contextlib
import json
import os
import random
import shutil
import subprocess
import sys

import pytest
import stored_writer
from offline import offline_url
from real_hub import RealHub
from stored_writer import COUNTER_BASE, EDITS_PER_ROUND

pytestmark = [pytest.mark.essential, pytest.mark.sampled]

ROUNDS = 8


def run_and_kill(rng: random.Random, url: str, folder, backup, round: int) -> int:
    """Also makes a backup while the writer runs. Returns the number of the edits that it has reported as saved."""
    command = [sys.executable, stored_writer.__file__, rng.choice(["sync", "async"]), url, folder, str(round)]
    backup_at, kill_at = sorted(rng.choices(range(1, EDITS_PER_ROUND + 1), k=2))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writer:
        try:
            for number in range(1, kill_at + 1):
                assert writer.stdout.readline() == f"{number}\n"
                if number == backup_at:
                    shutil.copytree(folder, backup, ignore=shutil.ignore_patterns("*.new"))
        finally:
            writer.kill()
        return kill_at + len(writer.stdout.read().split())


def stored_increments(folder) -> set[tuple[int, int]]:
    """Reads the log without the client's code."""
    lines = (folder / "count/python-copy.log").read_bytes().split(b"\n")[:-1]
    return {(edit["n"], edit["ops"][0]["by"]) for line in lines for edit in json.loads(line[9:]).get("edits", [])}


@pytest.mark.parametrize("seed", range(12 if os.environ.get("MOAI_FLOW_THOROUGH") else 1))
def test_each_stored_edit_counts_once(seed, tmp_path) -> None:
    rng = random.Random(seed)
    stores = [tmp_path / "store"]
    saved = []
    increments = set()
    with contextlib.closing(RealHub()) as hub, hub.client as client, offline_url() as offline:
        for round, url in enumerate(rng.sample([hub.url, offline] * (ROUNDS // 2), ROUNDS)):
            saved.append(run_and_kill(rng, url, stores[-1], tmp_path / f"backup{round}", round))
            increments |= stored_increments(stores[-1])
            if round % 3 == 2:
                stores.append(shutil.copytree(tmp_path / f"backup{rng.randint(0, round)}", tmp_path / f"store{round}"))
        state = client.swarm().join("ann").state
        # The stores that were replaced by backups deliver too, so every saved edit must arrive.
        for store in reversed(stores):
            for key, kind in (("doc", "document"), ("count", "counter")):
                with state.copy(key, kind, store=store / key) as copy:
                    copy.flush()
                    assert (copy.value, copy.refused_edits) == (state.value(key), [])
        document = state.value("doc")
        total = state.value("count")
    assert total == sum(by for _, by in increments)
    assert all(total // COUNTER_BASE ** round % COUNTER_BASE - count in (0, 1) for round, count in enumerate(saved))
    expected = {f"{round}.{number + 1}" for round, count in enumerate(saved) for number in range(count)}
    for items in (document["list"], document["text"].split()):
        assert [item for item, count in collections.Counter(items).items() if count > 1] == []
        assert expected - set(items) == set()
