"""A revision or cursor from an agent's own write does not prove that the agent saw the value (§4.15).

In each test, Ann never sees Bob's item, so her write must not remove it.
"""

import contextlib
import http.client
import itertools
import json
import os
import subprocess

import pytest
from moaiflow import Edit, HubError, MergeConflict
from real_hub import RealHub

PLAN = {"log": ["start"], "status": "open"}


def merged_write(ann, key, first):
    return ann.merge(key, PLAN | {"status": "busy"}, base=first)


def unchanged_merge(ann, key, first):
    return ann.merge(key, PLAN, base=first)


def edit(ann, key, _):
    return ann.edit(key, Edit.increment("/calls"))


def unchanged_edit(ann, key, _):
    return ann.edit(key, Edit.increment("/calls"), Edit.remove("/calls", old=1))


def edit_with_an_ambiguous_base(ann, key, first):
    return ann.edit(key, Edit.increment("/calls"), base=merged_write(ann, key, first).revision)


def plain_write(ann, key, _):
    return ann.put(key, "status", "busy")


def unchanged_plain_write(ann, key, _):
    return ann.remove_field(key, "absent")


WRITES = [
    merged_write, unchanged_merge, edit, unchanged_edit, edit_with_an_ambiguous_base, plain_write,
    unchanged_plain_write,
]
BASES = {
    f"{write.__name__}-{field}": (write, field) for write in WRITES for field in ("revision", "cursor")
} | {"edit_with_an_ambiguous_base-base": (edit_with_an_ambiguous_base, "base")}


def trim(hub):
    hub.stop()
    command = [os.environ["MOAI_FLOW"], "swarms", "trim", "default", "--yes", "--data", f"{hub.folder.name}/data"]
    subprocess.run(command, check=True, capture_output=True)
    hub.start()


@pytest.fixture(scope="module", params=[
    "killed", "trimmed", *(pytest.param(name, marks=pytest.mark.slow) for name in ("running", "stopped"))])
def written(request):
    """Ann's state, and the base that she has for each key of `BASES`."""
    with contextlib.closing(RealHub()) as hub:
        bases = {}
        with contextlib.closing(hub.client) as client:
            ann, bob = (client.swarm().join(name).state for name in ("ann", "bob"))
            for key, (write, field) in BASES.items():
                first = ann.merge(key, PLAN)
                bob.edit(key, Edit.append("/log", "from bob"))
                bases[key] = getattr(write(ann, key, first), field)
        if request.param == "trimmed":
            trim(hub)
        elif request.param != "running":
            (hub.kill if request.param == "killed" else hub.stop)()
            hub.start()
        with contextlib.closing(hub.client) as client:
            yield client.swarm().join("ann").state, bases


@pytest.mark.parametrize("key", BASES)
def test_a_base_from_an_own_write_does_not_remove_an_unseen_item(written, key):
    ann, bases = written
    with pytest.raises(HubError) as refusal:
        ann.merge(key, PLAN | {"status": "done"}, base=bases[key])
    if isinstance(refusal.value, MergeConflict):
        assert ("/log", "ambiguous_base") in [(each["path"], each["reason"]) for each in refusal.value.conflicts]
    else:
        assert refusal.value.code == "trimmed"
    reading = ann.read(key)
    assert reading.value["log"] == ["start", "from bob"]
    ann.merge(key, PLAN, base=reading)
    assert ann.value(key) == PLAN


def test_only_an_own_whole_read_makes_such_a_revision_a_base():
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        ann, bob = (client.swarm().join(name).state for name in ("ann", "bob"))
        for write, field in itertools.product(WRITES, ("revision", "cursor")):
            key = f"{write.__name__}-{field}"
            first = ann.merge(key, PLAN)
            bob.edit(key, Edit.append("/log", "from bob"))
            base = getattr(write(ann, key, first), field)
            bob.read(key)
            client.swarm().state.read(key)
            ann.read(key, path="/status")
            with pytest.raises(MergeConflict):
                ann.merge(key, PLAN, base=base, keep=False)
            ann.merge(key, PLAN, base=getattr(ann.read(key), field))
            assert bob.value(key) == PLAN


def test_a_retry_whose_response_was_trimmed_is_reported_as_already_applied():
    def send(hub, once, **body):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", hub.port, timeout=60)) as connection:
            headers = {"Content-Type": "application/json", "Idempotency-Key": once}
            content = json.dumps(body | {"agent_id": "ann"})
            connection.request("POST", "/v1/swarms/default/state/n/merge", content, headers)
            response = connection.getresponse()
            return response.status, json.load(response)

    increment = [{"op": "increment", "path": "/n", "by": 1}]
    with contextlib.closing(RealHub()) as hub:
        _, first = send(hub, "first", merge={"n": 0}, crdt_type="register")
        assert send(hub, "second", edits=increment)[0] == 200
        trim(hub)
        status, problem = send(hub, "second", edits=increment)
        assert (status, problem["code"]) == (410, "already_applied")
        status, problem = send(hub, "third", merge={"n": 5}, base=first["revision"])
        assert (status, problem["code"]) == (410, "trimmed")
        with contextlib.closing(hub.client) as client:
            assert client.swarm().state.value("n") == {"n": 1}
