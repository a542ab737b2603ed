"""A collection has the rows of a fresh read, whatever was written and whatever failed."""

import contextlib

import pytest
from collection_histories import History
from real_hub import RealHub
from sampling import sample

pytestmark = [pytest.mark.real_time, pytest.mark.sampled]


@pytest.mark.parametrize("seed", sample(range(8)))
def test_collections_equal_a_fresh_read(seed, monkeypatch, tmp_path):
    monkeypatch.setenv("MOAI_FLOW_SWARM_IDLE_MS", "0")
    with contextlib.closing(RealHub(holds_time=True)) as hub, contextlib.ExitStack() as stack:
        History(stack, seed, [hub], tmp_path).play(rounds=2)
