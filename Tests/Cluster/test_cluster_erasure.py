"""What a trim, retention and the deletion of a swarm erase on NATS, and what the server retains (§6.7)."""

import base64
import contextlib
import json
import pathlib
import threading

import pytest
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from planted_secrets import POLICIES, Planted, secrets_in, secrets_in_backup, secrets_in_files
from real_hub import RealHub, eventually, together
from test_hub_documents import Caller, ok

pytestmark = [pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server"), pytest.mark.real_time]


@pytest.fixture
def servers(monkeypatch):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.closing(Servers()) as started:
        yield started


@pytest.fixture
def hubs(servers):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in range(2)]


@pytest.fixture
def planted(servers, hubs):
    """Its secrets are in a checkpoint, whose file also has the checkpoint of another swarm."""
    swarm = Planted(hubs[0])
    ok(Caller(hubs[0], "default", "ann").merge(merge="stays"))
    hubs[0].stop()
    hubs[0].start()
    for hub in hubs:
        hub.client.swarm("acme").status()
    assert secrets_in_checkpoint_files(servers)
    assert swarm.secrets_in_responses(hubs[1])
    return swarm


def secrets_in_checkpoint_files(servers):
    return secrets_in_files(next(pathlib.Path(servers.folder.name).rglob("MOAI_K")))


def secrets_in_streams(servers):
    found = set()
    for stream in servers.ask("$JS.API.STREAM.NAMES")["streams"]:
        ask = {"seq": 1, "next_by_subj": "moai.>"}
        while message := servers.ask(f"$JS.API.STREAM.MSG.GET.{stream}", json.dumps(ask).encode()).get("message"):
            found |= secrets_in(base64.b64decode(message.get("data", "")))
            ask["seq"] = message["seq"] + 1
    return found


def assert_erased(servers, hubs, planted):
    assert secrets_in_streams(servers) == set()
    assert secrets_in_checkpoint_files(servers) == set()
    assert secrets_in_backup(hubs[1]) == set()
    for hub in hubs:
        eventually(lambda hub=hub: not secrets_in_files(hub.data))
        assert planted.secrets_in_responses(hub) == set()


@pytest.mark.parametrize("writers", [0, 2])
def test_a_trim_at_one_hub_erases_at_all_hubs(servers, hubs, planted, writers):
    is_trimmed = threading.Event()

    def write():
        while not is_trimmed.is_set():
            ok(planted.ann.post("state/count/ops", ops=[{"op": "increment", "by": 1}]))

    def trim():
        try:
            ok(Caller(hubs[1], "acme", "ann").send("POST", "trim"))
        finally:
            is_trimmed.set()

    together(trim, *[write] * writers)
    assert_erased(servers, hubs, planted)
    # docs/operate/Backup.md says that the server keeps purged entries in the log's block file.
    assert secrets_in_files(servers.folder.name)
    for hub in hubs:
        hub.stop()
    assert secrets_in_streams(servers) == set()


@pytest.mark.slow
def test_retention_erases_a_quiet_swarm_that_two_hubs_serve(servers, hubs, planted):
    ok(planted.ann.send("PUT", "/v1/swarms/acme", {"policies": POLICIES, "retention": {"history_ms": 500}}))
    eventually(lambda: not secrets_in_checkpoint_files(servers) and not secrets_in_streams(servers))
    assert_erased(servers, hubs, planted)


def test_a_deleted_swarm_leaves_the_files_of_the_server(servers, hubs, planted):
    ok(planted.ann.send("DELETE", "/v1/swarms/acme"))
    for folder in (servers.folder.name, *(hub.data for hub in hubs)):
        eventually(lambda folder=folder: not secrets_in_files(folder))
    servers.kill(0)
    servers.start(0)
    servers.wait(servers.monitors[0])
    hubs[0].kill()
    hubs[0].start()
    assert hubs[0].client.swarm().join("ann").state.value("plan") == "stays"


def test_a_killed_hub_keeps_no_history_of_a_swarm_that_another_deletes(hubs):
    planted = Planted(hubs[0])
    assert planted.secrets_in_responses(hubs[1]) and secrets_in_files(hubs[1].data)
    hubs[1].kill()
    ok(planted.ann.send("DELETE", "/v1/swarms/acme"))
    hubs[1].start()
    eventually(lambda: not secrets_in_files(hubs[1].data))
