"""Merges that need no swarm: the resolver by versions, and `moai-flow merge` by bytes."""

import datetime
import functools
import json

from moaiflow import StateVersion

from .bench import Bench
from .costs import prepared
from .programs import run
from .report import Job
from .samples import document, prose
from .yardsticks import json_both_ways, yardstick


def resolver(bench: Bench, count: int) -> None:
    now = datetime.datetime.now(datetime.timezone.utc)
    typed = [StateVersion("k", [f"e{n}", "both"], f"a{n}", 1, now, crdt_type="set") for n in range(count)]
    versions = [
        {"state_key": "k", "value": version.value, "agent_id": version.agent, "version": 1, "crdt_type": "set",
         "timestamp": now.isoformat(), "vector_clock": {version.agent: 1}}
        for version in typed]
    whole, text = json_both_ways(versions), json.dumps({"versions": versions}).encode()
    with bench.hub() as hub:
        for strategy in ("lww", "vector", "crdt"):
            resolve = functools.partial(hub.client.resolve, strategy, versions)
            hub.rows.add(f"resolve {strategy}: HTTP", resolve, whole, Job.LINEAR)
        hub.rows.add("resolve crdt: StateVersion", lambda: hub.client.resolve("crdt", typed), whole, Job.LINEAR)
    bench.rows.add("resolve crdt: CLI", lambda: run(bench.program, "resolve", "--strategy", "crdt", stdin=text),
                   whole + bench.start, Job.LINEAR, most=3)


def files(bench: Bench, size: int) -> None:
    value = document(size)
    yaml = "".join(f"  - id: {i['id']}\n    title: {i['title']}\n    score: {i['score']}\n" for i in value["items"])
    code = "".join(f"def step_{i['id']}(task):\n    return run(task, '{i['title']}')\n\n\n" for i in value["items"])
    merge_file(bench, "json", json.dumps(value, indent=1))
    merge_file(bench, "md", prose(size))
    merge_file(bench, "yaml", "items:\n" + yaml)
    merge_file(bench, "py", code)


def merge_file(bench: Bench, extension: str, text: str) -> None:
    """One side changes a word near the start, and the other a word near the end."""
    folder = bench.folder()
    base, ours, theirs = (folder / f"{name}.{extension}" for name in ("base", "ours", "theirs"))

    def write_ours() -> None:
        ours.write_text(text.replace("deploy", "launch", 1))

    base.write_text(text)
    theirs.write_text("ship".join(text.rsplit("deploy", 1)))
    write_ours()
    git = yardstick("git merge-file", lambda: run("git", "merge-file", "-p", ours, base, theirs))
    merge = prepared(write_ours, lambda _: run(bench.program, "merge", base, ours, theirs, base.name))
    bench.rows.add(f"CLI merge .{extension}", merge, git, Job.LINEAR, most=3, warm=False)
