"""One customer's small edits while another customer's large saves are merged."""

import asyncio
from statistics import median

from document_parts.hub import encode
from document_parts.report import Report, ms
from document_parts.samples import plan

from .customers import Client, Hub, Options, serving

LIGHT = 0
HEAVY = 1
WRITERS = 8
SAVES = 4
PAUSE_SECONDS = 0.05
QUIET_SECONDS = 3


async def edit_times(hub: Hub, during: asyncio.Task[None]) -> list[float]:
    times: list[float] = []
    async with hub.client() as client:
        while not times or not during.done():
            times.append((await client.write(LIGHT)).seconds)
            await asyncio.sleep(PAUSE_SECONDS)
    await during
    return times


async def neighbours(options: Options, report: Report) -> None:
    large = encode(plan(options.large_bytes))

    async def autosave(client: Client, writer: int) -> None:
        for save in range(SAVES):
            # Another agent's edit makes each save a real merge.
            await client.write(HEAVY, key=f"d{writer}")
            changed = large.replace(b'"status":"open"', b'"status":"done"', save + 1)
            bases[writer] = (await client.save(HEAVY, changed, f"d{writer}", bases[writer]))["base"]

    title = f"An edit of 200 kB beside {WRITERS} writers of {options.large_bytes // 1_000:,} kB in another swarm"
    report.table(title, "alone", "beside", "ratio")
    async with serving(options, "neighbours") as hub:
        async with hub.client() as client:
            await client.sign_up(LIGHT, encode(plan(200_000)))
            await client.sign_up(HEAVY)
            bases = [(await client.save(HEAVY, large, f"d{writer}"))["base"] for writer in range(WRITERS)]
        alone = await edit_times(hub, asyncio.create_task(asyncio.sleep(QUIET_SECONDS)))
        beside = await edit_times(hub, asyncio.create_task(hub.serve(range(WRITERS), autosave, WRITERS)))
    ratio = median(beside) / median(alone)
    report.row("Median, at most 5 times", ms(median(alone)), ms(median(beside)), f"{ratio:.2f}", met=ratio <= 5)
    report.row("Slowest", ms(max(alone)), ms(max(beside)))
