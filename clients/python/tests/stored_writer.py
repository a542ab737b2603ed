"""Edits two stored copies until test_store_kills.py kills it, and prints the number of each edit that is on disk.

usage: stored_writer.py sync|async URL FOLDER ROUND
"""

import asyncio
import inspect
import sys

from moaiflow import AsyncHub, Hub

EDITS_PER_ROUND = 30
# Each round counts in its own digit of this base, which has room for every edit to count twice.
COUNTER_BASE = 64


async def result(value):
    return await value if inspect.isawaitable(value) else value


async def main(client: str, url: str, folder: str, round: int) -> None:
    state = (AsyncHub if client == "async" else Hub)(url).swarm().join("ann").state
    document = await result(state.copy("doc", initial={"list": [], "text": ""}, store=f"{folder}/doc"))
    counter = await result(state.copy("count", "counter", store=f"{folder}/count"))
    for number in range(1, EDITS_PER_ROUND + 1):
        document.append_text("/text", f"{round}.{number} ")
        with document.edit() as draft:
            draft.value["list"].append(f"{round}.{number}")
        with counter.edit() as draft:
            draft.value += COUNTER_BASE ** round
        await result(document.save())
        await result(counter.save())
        print(number, flush=True)
        # Otherwise most kills would come before the first outcome.
        if number % 7 == 0 and counter.status.connected:
            await result(draft.outcome.wait())
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:4], int(sys.argv[4])))
