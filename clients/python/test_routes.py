"""Each route of the hub has a method, or a reason why programs do not need one."""

import contextlib
import re

from moaiflow import Hub, Member, Memory, State, Swarm
from real_hub import RealHub

# test_package.py checks that the async client has the same methods.
METHODS = {
    "post /v1/backup": Hub.backup,
    "post /v1/detect": Hub.conflicts,
    "post /v1/resolve": Hub.resolve,
    "get /v1/swarms": Hub.swarms,
    "get /v1/tokens": Hub.tokens,
    "post /v1/tokens": Hub.create_token,
    "delete /v1/tokens": Hub.revoke_token,
    "put /v1/swarms/*": Hub.create_swarm,
    "delete /v1/swarms/*": Hub.delete_swarm,
    "get /v1/swarms/*": Swarm.status,
    "get agents": Swarm.agents,
    "get agents/*": Swarm.agent,
    "put agents/*": Member.register,
    "delete agents/*": Member.unregister,
    "post agents/*/catch-up": Member.catch_up,
    "get agents/*/concerns": Member.wait,
    "get agents/*/events": Member.session,
    "post agents/*/heartbeat": Member.heartbeat,
    "get agents/*/history": Swarm.agent_history,
    "get agents/*/inbox": Member.inbox,
    "post agents/*/inbox/ack": Member.acknowledge,
    "post agents/*/inbox/receive": Member.receive,
    "get agents/*/notice": Member.notice,
    "get agents/*/outlook": Member.outlook,
    "post batch": State.batch,
    "get changes": State.changes,
    "get log": Swarm.log,
    "get memory": Memory.statistics,
    "get memory/*": Memory.list,
    "delete memory/*": Memory.clear,
    "get memory/*/*": Memory.retrieve,
    "put memory/*/*": Memory.store,
    "delete memory/*/*": Memory.delete,
    "post messages": Member.send,
    "get overview": Swarm.overview,
    "get proposals": Swarm.proposals,
    "post proposals": Member.propose,
    "get proposals/*": Swarm.proposal,
    "post proposals/*/votes": Member.vote,
    "post prune": Member.prune,
    "get questions": Swarm.questions,
    "post questions": Member.ask_person,
    "get questions/*": Swarm.question,
    "post questions/*/answer": Member.answer_question,
    "post questions/*/withdraw": Member.withdraw_question,
    "get replicas": Swarm.replicas,
    "get replicas/*": Swarm.replica,
    "delete replicas/*": Member.close_replica,
    "post replicas/*/announce": Member.announce,
    "post replicas/*/deltas": Member.send_deltas,
    "post replicas/*/resolve": Member.resolve_delta,
    "get reservations": Swarm.reservations,
    "post reservations": Member.lock,
    "post reservations/release": Member.unlock,
    "post reservations/renew": Member.renew_lock,
    "post rewind": State.rewind,
    "get search": Swarm.search,
    "post skip": Swarm.skip,
    "get state": State.items,
    "get state/*": State.read,
    "put state/*": State.set,
    "delete state/*": State.delete,
    "get state/*/events": State.copy,
    "get state/*/explain": State.explain,
    "get state/*/history": State.history,
    "post state/*/ops": State.perform,
    "post state/*/rights": Member.reserve,
    "post state/*/sync": State.sync,
    "post sync/*/responses": Member.answer,
    "get tasks": Swarm.tasks,
    "post tasks": Member.add_task,
    "post tasks/claim": Member.claim,
    "post tasks/complete": Member.complete_many,
    "post tasks/plan": Member.add_plan,
    "get tasks/*": Swarm.task,
    "patch tasks/*": Member.change_task,
    "get tasks/*/blockers": Swarm.blockers,
    "post tasks/*/claim": Member.take,
    "get tasks/*/history": Swarm.task_history,
    "post tasks/*/notes": Member.add_note,
    "post tasks/*/cancel": Member.cancel,
    "post tasks/*/complete": Member.complete,
    "post tasks/*/fail": Member.fail,
    "post tasks/*/release": Member.release,
    "post tasks/*/renew": Member.renew,
    "post tasks/*/requeue": Member.requeue,
    "post tasks/*/unassign": Member.unassign,
    "get topology": Swarm.topology,
}
REASONS = {
    "The dashboard's files and login.": [
        "get /", "get /page/*", "get /v1/session", "post /v1/session", "delete /v1/session"],
    "The dashboard's view of the runner's files.": ["get runs", "get runs/*", "get run-report"],
    "MCP clients speak this protocol.": ["get /mcp", "post /mcp", "delete /mcp"],
    "For monitoring systems and code generators.": ["get /healthz", "get /readyz", "get /metrics", "get /openapi.json"],
    "Every call that takes a task also accepts its number or name.": ["get lookup"],
    "MCP servers stay online this way. A program uses `alive`.": ["get agents/*/presence"],
    "The edit guard records collisions. `lock` records its own.": ["post reservations/conflicts"],
}


def test_each_route_has_a_method_or_a_reason():
    with contextlib.closing(RealHub()) as hub, hub.client as client:
        paths = client._call("GET", "/openapi.json")["paths"]
    routes = [
        f"{method} {re.sub('{.*?}', '*', path).removeprefix('/v1/swarms/*/')}"
        for path, methods in paths.items() for method in methods]
    assert sorted(routes) == sorted([*METHODS, *(route for group in REASONS.values() for route in group)])
