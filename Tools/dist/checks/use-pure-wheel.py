"""Uses the installed pure Python wheel against a hub.

usage: use-pure-wheel.py URL VERSION sync|extras
"""

import asyncio
import sys

import moaiflow

url, version, part = sys.argv[1:]
assert moaiflow.__version__ == version and "site-packages" in moaiflow.__file__, moaiflow.__file__


async def double(task: moaiflow.Lease) -> int:
    return int(task.payload) * 2


async def use_extras() -> None:
    from moaiflow.langgraph import SwarmSaver

    async with moaiflow.AsyncHub(url) as hub:
        bob = hub.swarm().join("bob")
        added = await bob.add_task(4)
        await bob.work(double, until_empty=True)
        assert (await bob.swarm.task(added["id"]))["result"] == 8
        assert await SwarmSaver(bob).aget_tuple({"configurable": {"thread_id": "new"}}) is None


if part == "sync":
    ann = moaiflow.Hub(url).swarm().join("ann")
    added = ann.add_task(3)
    ann.work(lambda task: task.payload * 2, until_empty=True)
    assert ann.swarm.task(added["id"])["result"] == 6
else:
    asyncio.run(use_extras())
print(f"  pure wheel, {part}: a worker completed a task")
