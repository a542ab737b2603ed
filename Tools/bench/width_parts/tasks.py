"""Lists, claims and summaries, by the number of tasks."""

import random

from moaiflow.types import NewTask

from .bench import Bench, RunningHub
from .report import Job
from .samples import HOUR_MS, sentence, unique
from .yardsticks import sqlite_table


def backlog(count: int) -> list[NewTask]:
    """The first half is one chain. Every task needs a capability that ann lacks, and some are assigned to bob."""
    source = random.Random(count)
    tasks: list[NewTask] = [
        {"name": f"t{n}", "payload": sentence(source), "required_capabilities": ["gpu"]} for n in range(count)]
    for number, task in enumerate(tasks):
        if 0 < number < count // 2:
            task["depends_on"] = [f"t{number - 1}"]
        elif number % 2:
            task["assigned_to"] = "bob"
    return tasks


def measure(bench: Bench, count: int) -> None:
    tasks, end = backlog(count), count // 2 - 1
    table = sqlite_table(bench.folder(), [(task["name"], task) for task in tasks])
    with bench.hub() as hub:
        add, once, ann, swarm = hub.rows.add, hub.rows.once, hub.ann, hub.swarm
        ann.register(heartbeat_interval_ms=HOUR_MS)
        once("tasks: add plans with dependencies", lambda: hub.add_tasks(tasks), table.load, Job.LINEAR)
        ann.add_plan([{"payload": "x", "required_capabilities": ["gpu"]} for _ in range(10)], plan="small")
        once("tasks: list all", lambda: list(swarm.tasks()), table.values, Job.LINEAR)
        add("tasks: list an empty state", lambda: list(swarm.tasks("dead")), bench.read)
        add("tasks: list a plan of 10", lambda: list(swarm.tasks(plan="small")), bench.read)
        add("tasks: claim finds none", hub.claim_nothing, bench.read)
        add("tasks: add, claim, complete", hub.task_cycle, 3 * bench.write, most=40)
        add("tasks: add at the chain's end", lambda: ann.add_task("x", depends_on=[f"t{end}"]), bench.write, most=20)
        add("tasks: change a dependency",
            lambda: ann.change_task(f"t{count - 2}", {"depends_on": [f"t{end - unique() % 9}"]}), bench.write, most=20)
        add("tasks: search", lambda: swarm.search("zebra"), table.scan, Job.LINEAR)
        summaries(bench, hub)
        once("tasks: cancel the chain's start", lambda: ann.cancel("t0"), bench.write, Job.LINEAR)
        add("tasks: blockers of the chain's end", lambda: swarm.blockers(f"t{end}"), bench.read, Job.LINEAR)
        add("overview, with blocked tasks", swarm.overview, bench.read)
        add("CLI status, with blocked tasks", lambda: hub.cli("status"), bench.start, most=3)


def summaries(bench: Bench, hub: RunningHub) -> None:
    add, connection = hub.rows.add, hub.connect()
    add("overview, by tasks", hub.swarm.overview, bench.read)
    add("dashboard: recent tasks", lambda: connection.get("tasks?order=recent&limit=20"), bench.read)
    add("metrics, by tasks", lambda: connection.get("/metrics"), bench.read)
    add("CLI status, by tasks", lambda: hub.cli("status"), bench.start, most=3)
    # Without a limit, the command prints all tasks into a pipe.
    add("CLI tasks list, one page", lambda: hub.cli("tasks", "list", "--limit", "100"), bench.start, most=3)
    model = hub.mcp()
    add = hub.rows.through(model.pid).add
    add("MCP task_list", lambda: model.tool("task_list"), bench.read)
    add("MCP task_claim finds none", lambda: model.tool("task_claim"), bench.read)
