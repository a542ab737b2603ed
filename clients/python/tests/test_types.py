"""`mypy --strict` catches ordinary mistakes, and accepts the examples of the manual."""

import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SETUP = """
from datetime import datetime
from dataclasses import dataclass
from moaiflow import AsyncMember, DocumentWrite, Edit, Hub, Lease, Member, MergeRule, StateVersion, Swarm

@dataclass
class Note: text: str

def handle(task: Lease[str]) -> str: return task.payload
def takes_payload(payload: str) -> None: ...
def takes_two(task: Lease, other: int) -> None: ...

async def use(hub: Hub, swarm: Swarm, ann: Member, bob: AsyncMember, lease: Lease[str], one: StateVersion) -> None:
"""
# Each line must pass with the first choice in <right|wrong>, and fail with the second.
CASES = """\
ann.add_task(1, priority=<"high"|"urgent">)
await bob.add_task(1, priority=<"high"|"urgent">)
ann.add_task(1, <priority|priorty>="high")
ann.add_task(1)[<"id"|"idd">]
ann.add_plan([{<"payload"|"paylod">: 1}])
ann.add_plan([{"payload": 1, "deadline": datetime.now(), "priority": <"low"|"urgent">}])
ann.change_task(1, {<"title"|"titel">: None})
ann.complete_many([{"token": "t", <"result"|"reslt">: 1}])
ann.complete("t", writes=[{<"state_key"|"key">: "k", "value": 1}])
ann.vote("p", <"for"|"yes">)
ann.propose(1, fallback=<"crdt"|"merge">)
ann.propose(1, threshold=<"simple"|"most">)
ann.propose(1)["decision"] == <"approved"|"accepted">
ann.locked("a", <wait_ms|wait>=1)
ann.alive(<capacity|capcity>=1)
ann.receive()[0][<"from"|"sender">]
ann.state.set("k", 1, type=<"counter"|"number">)
ann.state.set("k", 1, strategy=<"lww"|"newest">)
ann.state.perform("k", [{"op": <"increment"|"inc">, "by": 1}])
ann.state.merge("k", 1, base=ann.state.read("k"), prefer=<"stored"|"theirs">)
ann.state.edit("k", <Edit.increment("/n")|[Edit.increment("/n")]>)
ann.complete("t", writes=[DocumentWrite.merge("k", 1, base=<ann.state.merge("k", 0)|[0]>)])
next(swarm.state.conflicts())["conflicts"][0][<"stored"|"theirs">]
ann.state.transact(lambda tx: tx.edit("k", Note).<text|txt>)
ann.state.transact(lambda tx: 1) + <1|"1">
ann.state.prepare(lambda tx: tx.read("k", Note, default=Note(""))).result.<text|txt>
ann.propose(1, on_approval=ann.state.<prepare|transact>(lambda tx: 1))
ann.ask_person("?", on_answer={"yes": ann.state.<prepare|transact>(lambda tx: 1)})
ann.state.transact(lambda tx: tx.increment("k", -1, min=<0|[0]>))
ann.state.transact(lambda tx: tx.ask_person("?", <name|task>="refund"))
swarm.trim()[<"open_questions"|"questions">]
ann.state.batch([], checks=[<{"state_key": "k", "check": 0}|"k">])
swarm.question_changes("q")[0].<applies|applied>
ann.state.copy("k", <"set"|"list">)
ann.state.copy("k", "counter").value + <1|"1">
ann.state.copy("k", "counter").value <==|=> 1
with (await bob.state.copy("k", "map")).edit() as draft: draft.value = <{}|[]>
ann.state.copy("k", Note).value.<text|txt>
with (await bob.state.copy("k", Note)).edit() as note: note.value.text = <"a"|1>
MergeRule(<"sum"|"add">)
swarm.state.sync("k")[<"responders"|"responses">]
swarm.state.explain("k")["reading"][<"agent_id"|"agent">]
(swarm.state.sync("k")["result"] or swarm.state.explain("k")["reading"])["version"] + <1|"1">
ann.state.merge("k", 1, base=ann.state.<merge|set>("k", 0))
swarm.state.history("k")["changes"][0][<"agent_id"|"agent">]
swarm.tasks(<"completed"|"done">)
next(swarm.tasks())["state"] == <"dead"|"failed">
swarm.overview()["counts"][<"ready"|"redy">]
hub.create_swarm("s", {"limits": {<"finished_tasks"|"finished">: 1}})
hub.resolve(<"lww"|"newest">, [one])
hub.resolve("lww", [one]).<siblings|sibling>
StateVersion("k", 1, "a", 1, <datetime.now()|0>)
Hub(consistency=<"stale"|"strong">)
ann.work(<handle|takes_payload>)
await bob.work(<handle|takes_two>)
ann.work(lambda task: task.<payload|paylod>)
lease.payload + <"1"|1>
""".splitlines()


def test_mypy_reports_each_mistake_and_nothing_else(tmp_path):
    for name, choice in [("right", r"\1"), ("wrong", r"\2")]:
        lines = ["    " + re.sub(r"<(.*)\|(.*)>", choice, case) for case in CASES]
        (tmp_path / f"{name}.py").write_text(SETUP + "\n".join(lines))
    for name, page in [("guide", "docs/work/Workers.md"), ("reference", "docs/reference/Python.md")]:
        blocks = re.findall(r"```python\n(.*?)```", (ROOT / page).read_text(), re.DOTALL)
        (tmp_path / f"{name}.py").write_text("".join(blocks))
    # Like an installed package, one on the PYTHONPATH gives its types and is not checked itself.
    checked = subprocess.run(
        [sys.executable, "-m", "mypy", "--strict", "--python-version", "3.10", "."], cwd=tmp_path, text=True,
        env={"MYPY_CACHE_DIR": str(ROOT / ".build-python/mypy-users")} | os.environ, capture_output=True, check=False)
    expected = {f"wrong.py:{line}" for line, _ in enumerate(CASES, SETUP.count("\n") + 1)}
    assert set(re.findall(r"(\S+): error", checked.stdout)) == expected, checked.stdout + checked.stderr


def test_the_types_match_the_hub():
    subprocess.run([sys.executable, ROOT / "Tools/generate-python-types", "--check"], check=True)
