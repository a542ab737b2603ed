"""A copy's store, together with a schema, a vote and a second hub."""

import contextlib

import pytest
from moaiflow import EditRejected, Hub
from nats_servers import ENVIRONMENT, PROGRAM, Servers
from offline_sessions import play
from real_hub import RealHub

pytestmark = [pytest.mark.skipif(not PROGRAM, reason="SKIPPED: there is no nats-server"), pytest.mark.real_time]


def test_offline_edits_meet_a_new_schema_and_a_vote_at_another_hub(monkeypatch, tmp_path):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(contextlib.closing(Servers()))
        first, second = (stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in range(2))
        client = stack.enter_context(contextlib.closing(Hub(first.url, patience=1)))
        ann = client.swarm().join("ann")
        copy = ann.state.copy("bill", initial={"sum": 1, "payee": "A", "log": ""}, store=tmp_path)
        copy.flush()
        first.kill()
        copy.append_text("/log", "before ")
        with copy.edit() as draft:
            draft.value["sum"] = 500
        copy.append_text("/log", "after")
        copy.close()

        swarm = second.client.swarm()
        swarm.set_policy({"pattern": "bill", "schema": {"properties": {"sum": {"maximum": 100}}}})
        bob = swarm.join("bob")
        bob.register()
        change = bob.state.prepare(lambda tx: tx.set("bill", "B", path="/payee"))
        bob.vote(bob.propose("Pay B?", electorate=["bob"], on_approval=change)["id"], "for")

        for _ in range(2):
            with swarm.join("ann").state.copy("bill", store=tmp_path) as copy:
                with contextlib.suppress(EditRejected):
                    copy.flush()
                assert copy.value == bob.state.value("bill") == {"sum": 1, "payee": "B", "log": "before after"}
                assert len(copy.refused_edits) == 1


def test_offline_sessions_store_nothing_wrong_at_another_hub(monkeypatch, tmp_path):
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(contextlib.closing(Servers()))
        hubs = [stack.enter_context(contextlib.closing(RealHub("--engine", servers.url))) for _ in range(2)]
        play(tmp_path, hubs, range(40, 52))
