"""Agents vote on competing plans. If a vote times out, the latest proposal wins. An offline agent then catches up.

    moai-flow serve --data swarm-data &
    pip install ./clients/python
    python3 Examples/Python/decide.py http://127.0.0.1:8420
"""

import os
import sys
from typing import Any

from moaiflow import Hub, Member, Swarm


def propose(member: Member, plan: dict[str, Any], revision: int) -> str:
    """Proposes to replace the plan, provided that it is still at `revision`."""
    proposal = member.propose(
        plan, about={"state_key": "plan", "revision": revision}, on_approval=[{"state_key": "plan", "value": plan}],
        electorate=["ann", "bob", "cid"], fallback="lww", timeout_ms=1000)
    return str(proposal["id"])


def decision(swarm: Swarm, id: str) -> str:
    """Waits for a proposal's decision."""
    proposal = swarm.proposal(id, wait_ms=30_000)
    return str(proposal["decision"]) if proposal else "long ago"


def main(url: str) -> None:
    swarm = Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")).swarm()
    ann, bob, cid = (swarm.join(name) for name in ("ann", "bob", "cid"))
    for member in (ann, bob, cid):
        member.register()
    plan = ann.state.set("plan", {"model": "small", "tests": True}, type="map")
    offline_since = plan.cursor                  # cid goes offline here

    # ann and bob propose different models. Two of three votes approve a proposal, which writes the plan atomically.
    large = propose(ann, {"model": "large", "tests": True}, plan.revision)
    propose(bob, {"model": "medium", "tests": True}, plan.revision)
    ann.vote(large, "for")
    bob.vote(large, "for")
    print("voted:", decision(swarm, large), swarm.state.value("plan")["model"])

    # This time no agent votes. After the timeout, the fallback strategy picks the latest proposal.
    voted = swarm.state.read("plan") or plan
    propose(ann, {"model": "tiny", "tests": True}, voted.revision)
    last = propose(bob, {"model": "medium", "tests": False}, voted.revision)
    print("not voted:", decision(swarm, last), swarm.state.value("plan")["model"])

    # cid reconnects, and fetches only the changes instead of the whole plan.
    for change in swarm.state.changes(since=offline_since, prefix="plan").changes:
        print("missed:", change.ops)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: decide.py HUB")
    main(sys.argv[1])
