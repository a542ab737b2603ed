"""Heartbeats, votes, messages, locks and sessions, by the number of agents."""

import itertools

from moaiflow import Member

from .bench import Bench, RunningHub
from .report import Job
from .samples import HOUR_MS, unique
from .yardsticks import json_both_ways

PROPOSALS = 20


def measure(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        add, swarm = hub.rows.add, hub.swarm
        members = [swarm.join(name) for name in hub.register(count)]
        turns = itertools.cycle(members)
        add("heartbeat, by agents", lambda: next(turns).heartbeat(), bench.read)
        add("agents: list", swarm.agents, json_both_ways(swarm.agents()), Job.LINEAR)
        add("overview, by agents", swarm.overview, bench.read)
        votes(bench, hub, members)
        messages(bench, hub, members)
        locks(bench, hub, members)
        sessions(bench, hub, members)


def votes(bench: Bench, hub: RunningHub, members: list[Member]) -> None:
    def propose() -> str:
        return members[0].propose("ship it", timeout_ms=HOUR_MS)["id"]

    add, voters, share = hub.rows.add, iter(members), len(members) // 5
    add("vote: propose", propose, bench.write, most=PROPOSALS)
    for _ in range(PROPOSALS):
        proposal = propose()
    # Two shares of the agents vote, which leaves the proposal open.
    hub.flood(
        ("POST", f"proposals/{proposal}/votes", {"agent_id": voter.agent, "vote": "for"})
        for voter in itertools.islice(voters, share))
    add("vote: cast one, by voters", lambda: next(voters).vote(proposal, "for"), bench.write, most=min(share, 20))
    add(f"vote: list {PROPOSALS} proposals", lambda: list(itertools.islice(hub.swarm.proposals(), PROPOSALS)),
        bench.read)


def messages(bench: Bench, hub: RunningHub, members: list[Member]) -> None:
    add, sender, reader = hub.rows.add, members[0], members[3]
    add("message: send", lambda: sender.send("a1", "hello"), bench.write, most=50)
    add("message: broadcast", lambda: sender.send("*", "hello"), bench.write, Job.LINEAR, most=10)
    add("message: broadcast 10 kB", lambda: sender.send("*", "x" * 10_000), bench.write, Job.LINEAR, most=10)
    add("message: routed", lambda: sender.send("a2", "hello", routed=True), bench.write, most=50)
    count, message = 5 * len(members), {"agent_id": sender.agent, "to": reader.agent, "body": "x" * 100}
    hub.flood(itertools.repeat(("POST", "messages", message), count))
    add = hub.rows.sized(count).add
    add("message: receive and acknowledge, by mailbox", lambda: reader.acknowledge(reader.receive(1)[0]["id"]),
        bench.write, most=50)
    add("catch_up, by mailbox", reader.catch_up, bench.read)


def locks(bench: Bench, hub: RunningHub, members: list[Member]) -> None:
    holder, member = members[4:6]
    hub.flood(
        ("POST", "reservations", {"agent_id": holder.agent, "files": [f"src/m{n}/*.py"], "lease_ms": HOUR_MS})
        for n in range(len(members)))
    hub.rows.add("lock and unlock a file, by reservations", lambda: member.unlock(member.lock("docs/a.md")["token"]),
                 bench.write, most=50)


def sessions(bench: Bench, hub: RunningHub, members: list[Member]) -> None:
    # The first agents have full mailboxes.
    listeners = members[10:]

    def open_all() -> None:
        for listener in listeners:
            hub.connect().open_session(listener.agent)

    hub.rows.once("session: open, by agents", open_all, bench.read, per=len(listeners))
    hub.rows.add("register, by sessions", lambda: hub.swarm.join(f"new{unique()}").register(), bench.write, Job.LINEAR,
                 most=5)
