"""Full syncs, by the number of agents that take part."""

import contextlib
import json

from .bench import Bench
from .report import Job
from .samples import document, unique

TIMEOUT_MS = 60_000


def measure(bench: Bench, count: int) -> None:
    of_copies(bench, count)
    of_sessions(bench, count)


def of_copies(bench: Bench, count: int) -> None:
    with bench.hub() as hub, contextlib.ExitStack() as stack:
        hub.ann.state.merge("doc", document(10_000))
        copies = [stack.enter_context(hub.swarm.join(f"a{n}").state.copy("doc")) for n in range(count)]

        def sync() -> None:
            hub.ann.state.sync("doc", TIMEOUT_MS, all=True)

        def edit_and_sync() -> None:
            for number, copy in enumerate(copies):
                with copy.edit() as draft:
                    draft.value[f"by{number}"] = unique()
            sync()

        hub.rows.add("full sync: copies are current", sync, count * bench.write, Job.LINEAR, most=5)
        hub.rows.sized(count**2).add(
            "full sync: all copies edit, by deliveries", edit_and_sync, count * bench.write, Job.LINEAR, most=3)


def of_sessions(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        sessions = {name: hub.connect() for name in hub.register(count)}
        for name, session in sessions.items():
            session.open_session(name)
        caller, responder = hub.connect(), hub.connect()

        def gather() -> None:
            caller.send("POST", f"state/tags{unique()}/sync", {"strategy": "crdt", "timeout_ms": TIMEOUT_MS})
            for name, session in sessions.items():
                event = next(line for line in session.lines() if b'"request_id"' in line and b'"deadline"' in line)
                request = json.loads(event.removeprefix(b"data:"))["request_id"]
                responder.send("POST", f"sync/{request}/responses", {"agent_id": name, "value": [name]})
                responder.receive()
            caller.receive()

        hub.rows.add("full sync: each session answers", gather, count * bench.write, Job.LINEAR, most=5)
