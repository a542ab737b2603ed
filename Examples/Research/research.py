"""A research workflow that survives crashes. Kill it at any point, and start it again with the same folder.

    pip install ./clients/python
    python3 Examples/Research/research.py [FOLDER]

The model, the reviewers and the editor are scripted, so it needs no API key.
"""

import asyncio
import functools
import sys
from pathlib import Path
from typing import Any

from moaiflow import AsyncHub, AsyncMember, AsyncTransaction, Lease
from scripted import REVIEWERS, Model, play_people

KEY = "reports/bees"
# After a crash, another run gets the task this soon.
LEASE_MS = 4000


async def report(me: AsyncMember, model: Model, task: Lease[str]) -> str:
    """Each run starts here, and skips the steps that are stored."""

    async def plan() -> Any:
        queries = await model.plan(task.payload)

        async def start(tx: AsyncTransaction) -> list[str]:
            await tx.set(KEY, {"topic": task.payload, "status": "draft", "text": ""})
            return queries

        return start  # The document is created in the same commit as the step.

    queries = await task.step("plan", plan)
    children = await task.spawn("research", queries, required_capabilities=["research"], limits=["model"])
    results = await task.wait("findings", children, at_least=4, after_ms=3000)
    findings = [result for result in results if result is not None]

    # A later run gets the first run's proposal back.
    proposal = await me.propose("How long should the report be?", options=["short", "long"], electorate=REVIEWERS)
    vote = await task.wait("vote", proposal=proposal["id"])

    async def write() -> None:
        async with await me.state.copy(KEY) as draft:
            async for word in model.write(findings, vote.get("winner", "short")):
                draft.append_text("/text", word)

    await task.step("write", write)  # After a crash, the hub undoes the model's words, and keeps the editor's.
    answer = await task.ask(
        "publish", f"Publish the report with {len(findings)} of {len(children)} findings?", choices=["yes", "no"],
        on_answer={"yes": lambda tx: tx.set(KEY, "published", path="/status")})
    return "published" if answer == "yes" else "rejected"


async def main(folder: Path) -> None:
    model = Model(folder / "model-calls.txt")

    async def research(task: Lease[str]) -> str:
        return await model.research(task.payload)

    async with await AsyncHub.open(folder / "data") as hub:
        await hub.create_swarm("default", {"task_limits": [{"pattern": "model", "starts": 2, "per_ms": 500}]})
        swarm = hub.swarm()
        await swarm.set_policy({"pattern": "reports/*", "merge": {"/text": "text"}})
        me = swarm.join("researcher")
        if await swarm.task("bees") is None:
            await me.add_task("Why do bees dance?", name="bees", required_capabilities=["report"])

        done = asyncio.Event()
        work = functools.partial(me.work, lease_ms=LEASE_MS, stop=done, handle_signals=False)
        running = asyncio.gather(
            work(functools.partial(report, me, model), capability="report"),
            work(research, capability="research", concurrency=5),
            play_people(swarm, KEY, done))
        try:
            outcome = await swarm.result("bees", wait_ms=600_000)
        finally:
            done.set()
            await running
        print(f"{outcome}: {await swarm.state.value(KEY, path='/text')}")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1] if len(sys.argv) > 1 else "research-data")))
