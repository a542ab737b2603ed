"""Work beside many tasks that are suspended, limited, failed or tied to files, and beside many open questions."""

import itertools
from collections.abc import Iterator

from moaiflow import Lease
from moaiflow.types import NewTask

from .bench import Bench
from .connection import Request
from .report import Job
from .samples import HOUR_MS

WORKER_SLOTS = 8


def for_each(leases: list[Lease], route: str, **fields: object) -> Iterator[Request]:
    """Yields a request of bob for each of its leases."""
    for lease in leases:
        yield "POST", f"tasks/{lease.id}/{route}", {"agent_id": "bob", "token": lease.token, **fields}


def suspended(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        add, ids = hub.rows.add, hub.add_tasks({"payload": n} for n in range(count))
        leases = hub.claim_all()
        hub.flood(for_each(leases, "steps", name="pause", wait={"sleep_ms": HOUR_MS}))
        hub.flood(for_each(leases, "suspend", waits=["pause"]))
        assert not list(hub.swarm.tasks("leased")), "some tasks were not suspended"
        add("suspended tasks: claim finds none", hub.claim_nothing, bench.read)
        add("suspended tasks: add, claim, complete", hub.task_cycle, 3 * bench.write, most=40)
        add("suspended tasks: overview", hub.swarm.overview, bench.read)
        add("suspended tasks: CLI tasks show", lambda: hub.cli("tasks", "show", ids[0]), bench.start, most=3)


def limits(bench: Bench, count: int) -> None:
    """Each limit is full, and holds back one task. Half of them count running tasks, and half count starts."""
    names = [f"{'running' if n % 2 else 'starts'}/{n}" for n in range(count)]
    with bench.hub() as hub:
        hub.client.create_swarm("default", {"task_limits": [
            {"pattern": "running/*", "running": 1}, {"pattern": "starts/*", "starts": 1, "per_ms": HOUR_MS}]})
        hub.add_tasks({"payload": name, "limits": [name]} for name in names * 2)
        leases = hub.claim_all()
        assert len(leases) == count, f"{len(leases)} tasks started under {count} limits"
        running = (lease for lease in leases if lease.payload.startswith("running/"))

        def pass_on() -> None:
            lease = next(running)
            hub.bob.complete(lease.token)
            successor, = hub.bob.claim(lease_ms=HOUR_MS)
            assert successor.payload == lease.payload, "a claim passed a full limit"

        add = hub.rows.add
        add("full limits: claim finds none", hub.claim_nothing, bench.read)
        add("full limits: add, claim, complete", hub.task_cycle, 3 * bench.write, most=40)
        add("full limits: complete one, claim its successor", pass_on, 2 * bench.write, most=40)
        add("full limits: overview", hub.swarm.overview, bench.read)


def failures(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        ids = hub.add_tasks({"payload": n} for n in range(count))
        hub.flood(for_each(hub.claim_all(), "fail", reason="TimeoutError: the model did not respond", retry=False))
        hub.rows.add("failed tasks: overview", hub.swarm.overview, bench.read)
        hub.rows.once("failed tasks: CLI tasks retry --like", lambda: hub.cli("tasks", "retry", "--like", ids[0]),
                      count * bench.write, Job.LINEAR)
        assert not list(hub.swarm.tasks("dead")), "some tasks were not retried"


def questions(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        def ask_and_answer() -> None:
            hub.bob.answer_question(hub.ann.ask_person("Pay?", choices=["yes"])["id"], "yes")

        def handler(task: Lease[str]) -> object:
            return task.ask("pay", "Pay?", choices=["yes"])

        def ask_in_task() -> None:
            id = hub.ann.add_task("x")["id"]
            hub.ann.work(handler, until_empty=True)
            step, = hub.swarm.task_steps(id)["steps"]
            hub.bob.answer_question(step["question"], "yes")
            hub.ann.work(handler, until_empty=True)
            assert hub.swarm.result(id) == "yes", "the task did not get its answer"

        question = {"agent_id": "ann", "question": "Pay?", "choices": ["yes"]}
        hub.flood(itertools.repeat(("POST", "questions", question), count))
        add = hub.rows.add
        add("open questions: ask and answer", ask_and_answer, 2 * bench.write)
        add("open questions: a task asks, waits and resumes", ask_in_task, 7 * bench.write)
        add("open questions: list one page", lambda: next(hub.swarm.questions(open=True)), bench.read)


def task_files(bench: Bench, count: int) -> None:
    work_off(bench, "their own file", [{"payload": n, "files": [f"src/m{n}.py"]} for n in range(count)])
    work_off(bench, "one shared file", [{"payload": n, "files": ["src/main.py"]} for n in range(count)])


def work_off(bench: Bench, files: str, tasks: list[NewTask]) -> None:
    with bench.hub() as hub:
        def work() -> None:
            hub.ann.work(lambda _: None, concurrency=WORKER_SLOTS, until_empty=True)

        hub.add_tasks(tasks)
        hub.rows.once(f"work off tasks with {files}", work, len(tasks) * bench.write, Job.LINEAR)
        assert not list(hub.swarm.tasks("ready")), "the worker left tasks"
