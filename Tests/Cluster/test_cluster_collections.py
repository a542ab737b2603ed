"""Collections whose stream, requests and writes are at different hubs of a cluster."""

import contextlib

import pytest
from collection_histories import History
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub
from sampling import sample

pytestmark = [pytest.mark.real_time, pytest.mark.sampled, pytest.mark.slow]


@pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server")
@pytest.mark.parametrize("seed", sample(range(100, 104)))
def test_collections_equal_a_fresh_read(seed, monkeypatch, tmp_path):
    for name, value in (ENVIRONMENT | {"MOAI_FLOW_SWARM_IDLE_MS": "0"}).items():
        monkeypatch.setenv(name, value)
    with contextlib.ExitStack() as engines, contextlib.ExitStack() as stack:
        def new_engine():
            return engines.enter_context(contextlib.closing(Servers())).url

        url = new_engine()
        hubs = [stack.enter_context(contextlib.closing(RealHub("--engine", url))) for _ in range(2)]
        History(stack, seed, hubs, tmp_path, new_engine).play(rounds=1)
