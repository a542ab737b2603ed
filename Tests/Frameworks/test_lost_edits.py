"""Counts the edits that survive when several agents change one file.

`Tools/pytest -s Tests/Frameworks/test_lost_edits.py -k figures` prints the table of docs/work/ShareFiles.md.
"""

import multiprocessing
import re
import tempfile

import pytest

pytest.importorskip("deepagents", reason="deepagents needs Python 3.11")

from anthropic.tools.memory import BetaLocalFilesystemMemoryTool
from deepagents.backends import StoreBackend
from deepagents.backends.utils import create_file_data
from harness import HubTestCase
from langgraph.store.memory import InMemoryStore
from moaiflow import Hub
from moaiflow.anthropic import SwarmMemoryTool
from moaiflow.deepagents import SwarmBackend
from scripted_agents import SECONDS, Meeting, agent, edit_file, prompt, read_file, task, write_file

SUBAGENTS = 5
PLAN = "".join(f"- [ ] item{number}\n" for number in range(SUBAGENTS))
PROCESSES = 4
EDITS = 25
TRIALS = 10


def scripts(tool, at_once=True):
    """Each subagent reads the plan and ticks its own item. If they run at once, all read before any of them writes."""
    meeting = Meeting(SUBAGENTS if at_once else 1)

    def parent():
        tasks = [task(str(number)) for number in range(SUBAGENTS)]
        for calls in [tasks] if at_once else [[each] for each in tasks]:  # noqa: UP028, a list cannot receive results
            yield calls

    def subagent(number):
        (result,) = yield [read_file("/plan.md")]
        yield meeting
        plan = "".join(f"{line}\n" for line in re.findall(r"- \[.\] item\d", result.content))
        change = (f"[ ] item{number}", f"[x] item{number}")
        call = edit_file("/plan.md", *change) if tool == "edit_file" else write_file("/plan.md", plan.replace(*change))
        (result,) = yield [call]
        assert result.status == "success", result.content

    return {"go": parent(), **{str(number): subagent(number) for number in range(SUBAGENTS)}}


def ticks_of_subagents(backend, tool, at_once=True):
    graph = agent(backend, scripts(tool, at_once))
    if backend is None:
        state = graph.invoke(prompt("go") | {"files": {"/plan.md": create_file_data(PLAN)}})
        return state["files"]["/plan.md"]["content"].count("[x]")
    backend.write("/plan.md", PLAN)
    graph.invoke(prompt("go"))
    return backend.download_files(["/plan.md"])[0].content.count(b"[x]")


def ticks_of_processes(open_tool, share_a_file=True):
    """Each process ticks its own lines, without a pause."""
    context = multiprocessing.get_context("fork")
    start = context.Barrier(PROCESSES, timeout=SECONDS)
    paths = [f"/memories/{0 if share_a_file else worker}.md" for worker in range(PROCESSES)]

    def work(worker):
        tool = open_tool()
        start.wait()
        for number in range(EDITS):
            line = f"] {worker}-{number}."
            tool.call({"command": "str_replace", "path": paths[worker], "old_str": f"[ {line}", "new_str": f"[x{line}"})

    text = "".join(f"[ ] {worker}-{number}.\n" for worker in range(PROCESSES) for number in range(EDITS))
    tool = open_tool()
    for path in set(paths):
        tool.call({"command": "create", "path": path, "file_text": text})
    workers = [context.Process(target=work, args=(worker,), daemon=True) for worker in range(PROCESSES)]
    for each in workers:
        each.start()
    for each in workers:
        each.join(SECONDS)
        assert each.exitcode == 0, "every edit must report success"
    return sum(tool.call({"command": "view", "path": path}).count("[x]") for path in set(paths))


class LostEditTests(HubTestCase):
    def backend(self):
        return SwarmBackend(self.member, self.unique())

    def memory(self):
        prefix = self.unique()
        return lambda: SwarmMemoryTool(Hub(self.url).swarm(self.swarm.name).join("ann"), prefix)

    def test_parallel_subagents_keep_every_edit(self):
        for tool in ("edit_file", "write_file"):
            self.assertEqual(ticks_of_subagents(self.backend(), tool), SUBAGENTS, tool)

    async def test_parallel_subagents_keep_every_edit_with_asyncio(self):
        backend = SwarmBackend(self.async_member())
        await backend.awrite("/plan.md", PLAN)
        await agent(backend, scripts("write_file")).ainvoke(prompt("go"))
        self.assertEqual(self.swarm.state.value("files/plan.md"), PLAN.replace("[ ]", "[x]"))

    def test_processes_keep_every_edit_of_a_memory_file(self):
        self.assertEqual(ticks_of_processes(self.memory()), PROCESSES * EDITS)

    @pytest.mark.slow
    def test_the_figures_of_the_guide(self):
        def store():
            return StoreBackend(store=InMemoryStore(), namespace=lambda _: ("files",))

        def local_files():
            folder = self.enterContext(tempfile.TemporaryDirectory())
            return lambda: BetaLocalFilesystemMemoryTool(folder)

        def measure(title, experiment, storage, *arguments):
            kept = [experiment(storage(), *arguments) for _ in range(TRIALS)]
            print(f"{title}: {sorted(kept)}")
            return set(kept)

        for tool, at_once in [("edit_file", True), ("write_file", True), ("write_file", False)]:
            title = f"{tool}, {'at once' if at_once else 'in turn'}"
            measure(f"{title}, default backend", ticks_of_subagents, lambda: None, tool, at_once)
            measure(f"{title}, StoreBackend", ticks_of_subagents, store, tool, at_once)
            kept = measure(f"{title}, SwarmBackend", ticks_of_subagents, self.backend, tool, at_once)
            self.assertEqual(kept, {SUBAGENTS})
        for share_a_file in (True, False):
            title = f"memory tool, {'one file' if share_a_file else 'a file each'}"
            measure(f"{title}, local files", ticks_of_processes, local_files, share_a_file)
            kept = measure(f"{title}, SwarmMemoryTool", ticks_of_processes, self.memory, share_a_file)
            self.assertEqual(kept, {PROCESSES * EDITS})
