"""Each hub of a cluster holds only the swarms that it serves (docs/internals/OpenSwarms.md)."""

import contextlib
import os
import pathlib
import re
import sys

import pytest
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from real_hub import RealHub, eventually

pytestmark = [pytest.mark.real_time, pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server")]


@pytest.fixture
def servers(monkeypatch):
    for name, value in (ENVIRONMENT | {"MOAI_FLOW_SWARM_IDLE_MS": "200"}).items():
        monkeypatch.setenv(name, value)
    with contextlib.closing(Servers(1)) as started:
        yield started


@pytest.fixture
def hubs(servers):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in range(2)]


def open_counts(hubs):
    return [hub.metric("moai_flow_swarms_open") for hub in hubs]


def test_a_hub_reports_anothers_swarm_and_takes_over_its_lease(hubs):
    leased = 'moai_flow_tasks{swarm="acme",state="leased"}'
    with contextlib.closing(hubs[0].client) as client:
        client.create_swarm("acme")
        ann = client.swarm("acme").join("ann")
        ann.register(heartbeat_interval_ms=600_000)
        ann.add_task("work")
        (lease,) = ann.claim()
        eventually(lambda: hubs[1].metric(leased) == 1 and open_counts(hubs) == [1, 0])
        ann.renew(lease.token, lease_ms=1_000)
    hubs[0].kill()
    eventually(lambda: hubs[1].metric(leased) == 0, 90)


def test_a_closed_swarms_deadline_outlives_its_hub(hubs):
    with contextlib.closing(hubs[0].client) as client:
        client.create_swarm("acme", {"policies": [{"pattern": "session", "retention": {"idle_ms": 3_000}}]})
        state = client.swarm("acme").join("ann").state
        state.set("session", 1)
        state.set("lasting", 1)
    eventually(lambda: open_counts(hubs) == [0, 0])
    hubs[0].kill()
    eventually(lambda: hubs[1].metric('moai_flow_swarm_keys{swarm="acme"}') == 1)


@pytest.mark.skipif(sys.platform != "linux", reason="SKIPPED: it reads /proc")
@pytest.mark.parametrize("settings", [{}, {"retention": {"history_ms": 3_600_000}}], ids=["plain", "retention"])
def test_closing_a_small_swarm_rewrites_no_other_swarms_checkpoint(servers, hubs, settings):
    """With a retention by time, each closing adds a run to the checkpoint, and merging the runs would erase them."""

    def write(name, value):
        client.swarm(name).join("app").state.set("value", value)

    def written_after_closing():
        eventually(lambda: open_counts(hubs)[0] == 0)
        return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{servers.processes[0].pid}/io").read_text())[1])

    with hubs[0].client as client:
        for number in range(10):
            client.create_swarm(f"large{number}")
            write(f"large{number}", os.urandom(150_000).hex())
        # A closing swarm is not counted, but may still be writing its checkpoint. A read waits for that.
        eventually(lambda: open_counts(hubs)[0] == 0)
        for number in range(10):
            client.swarm(f"large{number}").state.value("value")
        client.create_swarm("small", settings)
        before = written_after_closing()
        for number in range(10):
            write("small", number)
            after = written_after_closing()
    assert after - before < 500_000
