"""A read at an earlier revision returns what a read returned then, at a cost that follows the key."""

import contextlib
import random
import shutil
from pathlib import Path

import pytest
from real_hub import RealHub
from test_hub_documents import Caller, append, ok

KEYS = ("plan", "text", "count", "tags", "vector")


@pytest.fixture
def hub():
    with contextlib.closing(RealHub()) as hub:
        yield hub


def restart(hub):
    """Saves a checkpoint and empties the caches."""
    hub.stop()
    hub.start()


def put(caller, key, value, **fields):
    return caller.send("PUT", f"state/{key}", {"agent_id": caller.agent, "value": value, **fields})


def change(caller, key, rng):
    """Makes any kind of write, which the hub may refuse."""
    # The history index leaves large changes in the journal.
    text = f"{rng.randrange(5)}\n" * rng.choice([1, 1, 700])
    status, current = caller.get(f"state/{key}")
    if status == 200 and rng.random() < 0.15:
        if rng.random() < 0.5:
            return caller.send("DELETE", f"state/{key}?agent_id={caller.agent}")
        return caller.send("POST", "rewind", {"author": caller.agent, "revision": current["revision"]})
    if key == "count":
        return caller.post("state/count/ops", ops=[{"op": "increment", "by": rng.randint(-3, 3)}])
    if key == "tags":
        return caller.post("state/tags/ops", ops=[{"op": rng.choice(["add", "add", "remove"]), "element": text}])
    if key == "vector":
        return put(caller, key, text, strategy="vector", base=0)
    if key == "text":
        if rng.random() < 0.3:
            return put(caller, key, rng.choice([text, text, None]), crdt_type="register")
        return caller.post("state/text/merge", edits=[{"op": "append", "path": "", "value": text}])
    if rng.random() < 0.3:
        return caller.post("state/plan/ops", ops=[{"op": "put", "field": rng.choice("ab"), "value": text}])
    return caller.merge(edits=append(text))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_every_earlier_version_is_what_was_read_then(hub, seed):
    rng = random.Random(seed)
    callers = [Caller(hub, "default", agent) for agent in ("ann", "bob")]
    seen = {}

    def check():
        for (key, revision), expected in seen.items():
            assert callers[0].get(f"state/{key}?at={revision}") == expected, (key, revision)

    for step in range(200):
        key = rng.choice(KEYS)
        status, result = change(rng.choice(callers), key, rng)
        assert status < 500, result
        revision = ok(callers[0].get("state?limit=1"))["revision"]
        for name in (key, rng.choice(KEYS)):
            seen[name, revision] = callers[0].get(f"state/{name}")
        if step == 100:
            restart(hub)
    assert {key for (key, _), (status, _) in seen.items() if status == 200} == set(KEYS)
    check()
    hub.stop()
    shutil.rmtree(Path(hub.data, "history"))
    hub.start()
    check()


def test_a_version_after_several_pages_of_changes_has_them_all(hub):
    ann = Caller(hub, "default", "ann")
    writes = [ok(ann.post("state/count/ops", ops=[{"op": "increment", "by": 1}])) for _ in range(1_010)]
    for count in (1, 2, 1_001, 1_002, 1_009):
        assert ok(ann.get(f"state/count?at={writes[count - 1]['revision']}"))["value"] == count


def cpu_ticks(hub):
    fields = Path(f"/proc/{hub.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return int(fields[11]) + int(fields[12])


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="needs /proc")
def test_earlier_versions_do_not_cost_a_replay_of_the_swarm(hub):
    ann = Caller(hub, "default", "ann")
    start = cpu_ticks(hub)
    for number in range(80):
        ok(put(ann, f"other{number}", [{"id": item} for item in range(4_000)], crdt_type="register"))
    loading = cpu_ticks(hub) - start
    first = ok(ann.post("state/text/merge", merge="a\n"))
    ok(put(ann, "text", "a\nb\n"))
    revisions = [ok(ann.merge(edits=append(number)))["revision"] for number in range(5)]
    restart(hub)
    revisions += [ok(ann.merge(edits=append(number)))["revision"] for number in range(5, 10)]
    start = cpu_ticks(hub)
    for count, revision in enumerate(revisions, 1):
        assert ok(ann.get(f"state/plan?at={revision}"))["value"] == {"log": list(range(count))}
    assert ok(ann.get(f"state/text?at={first['revision']}"))["value"] == "a\n"
    ok(ann.post("state/text/merge", merge="new\na\n", base=first["base"]))
    assert cpu_ticks(hub) - start < loading / 4
