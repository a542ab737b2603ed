"""A second hub follows each request at a limit, on a NATS JetStream server (§10.4)."""

import contextlib

import pytest
from limit_caller import Caller
from limit_requests import GROUPS, cases
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub

pytestmark = [pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server"), pytest.mark.real_time]


@pytest.fixture
def hubs(monkeypatch):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(contextlib.closing(Servers()))
        started = [stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in range(2)]
        for hub in started:
            # A hub listens before it is ready, and the client retries until it is.
            with contextlib.closing(hub.client) as client:
                client.swarm().status()
        yield started


def assert_follows(writer, follower):
    """The follower can show a new write only if it has applied all earlier entries."""
    written = Caller(writer.port, "default", "marker", None).merge(edits=[{"op": "increment", "path": "/n", "by": 1}])
    reader = Caller(follower.port, "default", "marker", None)
    assert reader.send("GET", "state/marker", **{"Moai-Consistency": "linearizable"})["revision"] == written["revision"]


def test_a_second_hub_follows_a_group_of_requests(hubs):
    faults = [case.fault(hubs[0].port, "default") for case in cases(["edits"], seed=3, offsets=(0, 1))]
    assert_follows(*hubs)
    assert list(filter(None, faults)) == []


@pytest.mark.slow
@pytest.mark.parametrize("group", GROUPS)
def test_a_second_hub_follows_each_request(hubs, group):
    for case in cases([group], seed=4):
        print(case)
        assert case.fault(hubs[0].port, "default") is None
        assert_follows(*hubs)
