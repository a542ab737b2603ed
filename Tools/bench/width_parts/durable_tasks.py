"""One durable task, by the number of its steps, children or descendants."""

from moaiflow import Lease

from .bench import Bench, RunningHub
from .costs import prepared
from .report import Job
from .samples import records, unique
from .yardsticks import json_both_ways

# The most steps or children that a row adds or uses up.
REPEATS = 10
# In a tree, a task has either FAN_OUT subtrees or up to MOST_LEAVES leaves.
FAN_OUT = 10
MOST_LEAVES = 100


def expect_state(hub: RunningHub, id: str, state: str) -> None:
    task = hub.swarm.task(id)
    assert task and task["state"] == state, f"a task is not {state}: {task}"


def steps(bench: Bench, count: int) -> None:
    values = records(count)
    whole = json_both_ways(values)

    def store_all(task: Lease[str]) -> None:
        for value in values:
            task.step(value["id"], value.copy)

    with bench.hub() as hub:
        def store_more(task: Lease[str]) -> None:
            store_all(task)
            hub.rows.add("step: store one, by stored steps", lambda: task.step(f"more{unique()}", values[0].copy),
                         bench.write, most=4 * REPEATS)

        def keep_asking(task: Lease[str]) -> None:
            store_all(task)
            for number in range(REPEATS + 2):
                task.ask(f"question{number}", "Go on?")

        def answer() -> None:
            question, = hub.swarm.questions(open=True)
            hub.bob.answer_question(question["id"], "yes")

        id = hub.ann.add_task("x")["id"]
        hub.ann.work(store_more, until_empty=True)
        expect_state(hub, id, "completed")

        id = hub.ann.add_task("x")["id"]
        hub.ann.work(keep_asking, until_empty=True)
        resume = prepared(answer, lambda _: hub.ann.work(keep_asking, until_empty=True))
        hub.rows.add("step: resume and wait again, by stored steps", resume, whole + 3 * bench.write, Job.LINEAR,
                     most=REPEATS)
        expect_state(hub, id, "waiting")
        hub.rows.add("CLI tasks show, by steps", lambda: hub.cli("tasks", "show", id), whole + bench.start, Job.LINEAR,
                     most=3)


def children(bench: Bench, count: int) -> None:
    payloads = records(count)
    whole = json_both_ways(payloads)

    def parent(task: Lease[str]) -> object:
        return task.wait("results", task.spawn("children", payloads, required_capabilities=["child"])) == payloads

    with bench.hub() as hub:
        def run_parent() -> None:
            hub.ann.work(parent, capability="parent", until_empty=True)

        def complete_one() -> None:
            child, = hub.bob.claim(capability="child")
            hub.bob.complete(child.token, child.payload)

        add, once = hub.rows.add, hub.rows.once
        id = hub.ann.add_task("x", required_capabilities=["parent"])["id"]
        once("children: spawn and wait", run_parent, whole + 4 * bench.write, Job.LINEAR)
        expect_state(hub, id, "waiting")
        add("CLI tasks show, by children", lambda: hub.cli("tasks", "show", id), whole + bench.start, Job.LINEAR,
            most=3)
        add("children: claim and complete one, by siblings", complete_one, 2 * bench.write, most=REPEATS)
        hub.bob.work(lambda child: child.payload, capability="child", until_empty=True)
        once("children: resume with all results", run_parent, whole + 2 * bench.write, Job.LINEAR)
        assert hub.swarm.result(id) is True, "the parent did not get its children's results"


def grow_tree(hub: RunningHub, count: int) -> str:
    """Adds a tree of `count` tasks, and returns its root. The leaves are ready, and all other tasks wait."""
    def branch(task: Lease[int]) -> None:
        """The payload is the number of descendants."""
        if task.payload <= MOST_LEAVES:
            ids = task.spawn("children", [0] * task.payload, required_capabilities=["leaf"])
        else:
            shares = [len(range(first, task.payload - FAN_OUT, FAN_OUT)) for first in range(FAN_OUT)]
            ids = task.spawn("children", shares, required_capabilities=["branch"])
        task.wait("results", ids)

    root = hub.ann.add_task(count - 1, required_capabilities=["branch"])["id"]
    hub.ann.work(branch, capability="branch", until_empty=True)
    expect_state(hub, root, "waiting")
    return root


def trees(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        root = grow_tree(hub, count)
        hub.rows.add("CLI tasks show, by descendants", lambda: hub.cli("tasks", "show", root), bench.start, most=3)
        hub.rows.add("tree: cancel 11 tasks, by other tasks", prepared(lambda: grow_tree(hub, 11), hub.ann.cancel),
                     bench.write)
        hub.rows.once("tree: cancel all", lambda: hub.ann.cancel(root), bench.write, Job.LINEAR)
        left = [*hub.swarm.tasks("ready"), *hub.swarm.tasks("waiting")]
        assert not left, f"{len(left)} tasks were not cancelled"
