"""A hub closes idle swarms, and no client notices (docs/internals/OpenSwarms.md)."""

import contextlib
import json
import os
import re
import sqlite3
import subprocess
import urllib.request

import pytest
from moaiflow import Hub
from real_hub import RealHub, eventually, together

HOUR = 3_600_000


@pytest.fixture
def hub(monkeypatch):
    monkeypatch.setenv("MOAI_FLOW_SWARM_IDLE_MS", "0")
    with contextlib.closing(RealHub(holds_time=True)) as running:
        yield running


@pytest.fixture
def ann(hub):
    with contextlib.closing(hub.client) as client:
        client.create_swarm("acme")
        yield client.swarm("acme").join("ann")


def wait_for_open(hub, count):
    eventually(lambda: hub.metric("moai_flow_ready") and hub.metric("moai_flow_swarms_open") == count)


def report(hub):
    with urllib.request.urlopen(f"{hub.url}/metrics") as response:
        lines = [line for line in response if b'swarm="' in line and not re.search(b"checkpoint|volatile", line)]
    for path in "readyz", "v1/swarms":
        with urllib.request.urlopen(f"{hub.url}/{path}") as response:
            lines.append(json.load(response)["swarms"])
    return lines


def expire_after(member, milliseconds):
    member.swarm.set_policy({"pattern": "session", "retention": {"idle_ms": milliseconds}})
    member.state.set("session", "secret")


def test_a_closed_swarm_is_reported_like_an_open_one(hub, ann):
    ann.register()
    ann.add_task("doomed")
    ann.fail(ann.claim()[0].token, "broken", retry=False)
    ann.unregister()
    status = ann.swarm.status()
    wait_for_open(hub, 0)
    assert hub.metric('moai_flow_tasks{swarm="acme",state="dead"}') == 1
    eventually(lambda: all("cursor" in swarm for swarm in report(hub)[-1]))
    closed = report(hub)
    assert closed[-2][0] == {field: status[field] for field in ("swarm", "epoch", "revision")}
    ann.memory.store("scratch", "pin", 1, persistent=False)
    assert report(hub) == closed


@pytest.mark.parametrize("delay", [60_000, 48 * HOUR])
@pytest.mark.parametrize("end", [None, RealHub.stop, RealHub.kill])
def test_a_deadline_wakes_its_swarm(hub, ann, delay, end):
    expire_after(ann, delay)
    if end:
        end(hub)
        hub.start()
    wait_for_open(hub, 0)
    assert hub.metric('moai_flow_swarm_keys{swarm="acme"}') == 1
    hub.advance(delay)
    eventually(lambda: hub.metric('moai_flow_swarm_keys{swarm="acme"}') == 0)
    wait_for_open(hub, 0)


def test_a_lease_and_an_agent_keep_their_swarm_open_until_they_expire(hub, ann):
    ann.register(heartbeat_interval_ms=1_000)
    ann.add_task("work")
    ann.claim(lease_ms=5_000)
    wait_for_open(hub, 1)
    hub.advance(60_000)
    wait_for_open(hub, 0)
    assert hub.metric('moai_flow_agents_failed{swarm="acme"}') == 1
    assert hub.metric('moai_flow_tasks{swarm="acme",state="leased"}') == 0


def test_a_volatile_entry_and_a_stream_keep_their_swarms_open(hub, ann):
    ann.memory.store("scratch", "note", "kept", persistent=False)
    with ann.swarm.hub.swarm().join("bob").state.copy("doc", initial={"n": 0}):
        ann.swarm.hub.create_swarm("later")
        wait_for_open(hub, 2)
    wait_for_open(hub, 1)
    assert ann.memory.retrieve("scratch", "note") == "kept"


def test_a_swarm_closes_only_after_its_notifications(hub, ann, tmp_path):
    hub.stop()
    hub.variables["MOAI_FLOW_NOTIFY"] = f"cat >> {tmp_path}/events"
    hub.start()
    ann.register()
    ann.add_task("doomed")
    ann.fail(ann.claim()[0].token, "broken", retry=False)
    ann.unregister()
    wait_for_open(hub, 0)
    assert json.loads((tmp_path / "events").read_text())["event"] == "task_failed"


def test_writes_that_race_with_closing_need_no_retry(hub, ann):
    names = [f"s{number}" for number in range(8)]
    for name in names:
        ann.swarm.hub.create_swarm(name)

    def count():
        with contextlib.closing(Hub(hub.url, patience=0)) as client:
            for name in names * 10:
                client.swarm(name).join("ann").state.increment("n")

    together(count, count, count)
    assert {ann.swarm.hub.swarm(name).state.value("n") for name in names} == {30}


@pytest.mark.slow
def test_a_large_hub_finds_a_deadline_that_the_command_line_has_set(hub, ann):
    ann.swarm.set_policy({"pattern": "session", "retention": {"idle_ms": 60_000}})
    for number in range(1_050):
        ann.swarm.hub.create_swarm(f"a{number}")
    hub.stop()
    place = ["--swarm", "acme", "--data", hub.data]
    subprocess.run([os.environ["MOAI_FLOW"], "state", "set", "session", "1", "--agent", "ann", *place], check=True)

    def entries():
        with contextlib.closing(sqlite3.connect(f"file:{hub.data}/swarms.sqlite?mode=ro", uri=True)) as database:
            return database.execute("SELECT count(*) FROM entry").fetchone()

    before = entries()
    hub.start()
    hub.advance(HOUR // 2)
    eventually(lambda: entries() > before)
    assert ann.state.value("session") is None
    assert len(ann.swarm.hub.swarms()) == 1_052
