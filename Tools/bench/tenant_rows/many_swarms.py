"""The rows about one hub with many small swarms. They share their data folders, which take long to fill."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator
from statistics import median

from document_parts.hub import encode
from document_parts.report import Report, ms

from .customers import Client, Hub, Options, serving

STARTS = 3
FIRST_READS = 200


@contextlib.asynccontextmanager
async def limited_hub(options: Options, swarms: int) -> AsyncIterator[Hub]:
    """Creates the swarms unless an earlier hub has."""
    is_new = not (options.folder / str(swarms)).exists()
    async with serving(options, str(swarms), "--max-memory", f"{options.memory_mb}MB") as hub:
        if is_new:
            await hub.serve(range(swarms), Client.sign_up, options.active)
        yield hub


async def prepare(options: Options, swarms: int) -> None:
    async with limited_hub(options, swarms):
        pass


async def capacity(options: Options, report: Report) -> None:
    async def return_visit(client: Client, customer: int) -> None:
        await client.read(customer)
        await client.write(customer)

    report.table(f"{options.swarms:,} swarms of 20 kB, {options.active} active at a time", "result")
    start = time.perf_counter()
    async with limited_hub(options, options.swarms) as hub:
        filled = time.perf_counter()
        report.row("Swarms created and filled", f"{options.swarms / (filled - start):,.0f}/s")
        await hub.serve(range(options.swarms), return_visit, options.active)
        report.row("Swarms read back and edited", f"{options.swarms / (time.perf_counter() - filled):,.0f}/s")
        report.row("Requests repeated after 503", f"{hub.retries:,}")
        report.row("Swarms open at the end", f"{await hub.open_swarms():,}")
        peak = hub.megabytes("VmHWM")
        report.row(f"Peak memory, at most {options.memory_mb} MB", f"{peak:,.0f} MB", met=peak <= options.memory_mb)


async def start_and_idle_seconds(options: Options, swarms: int) -> tuple[float, float, float]:
    """The time until a hub is ready, its CPU time in the first idle period, and that per second of the next."""
    await prepare(options, swarms)
    starts = []
    for _ in range(STARTS):
        start = time.perf_counter()
        async with limited_hub(options, swarms):
            starts.append(time.perf_counter() - start)
    async with limited_hub(options, swarms) as hub:
        await asyncio.sleep(options.seconds)
        first = hub.process.cpu_seconds()
        await asyncio.sleep(options.seconds)
        return median(starts), first, (hub.process.cpu_seconds() - first) / options.seconds


async def idle(options: Options, report: Report) -> None:
    report.table("By number of swarms, at most 3 times", f"{options.few_swarms:,}", f"{options.swarms:,}", "ratio")
    figures = [await start_and_idle_seconds(options, swarms) for swarms in (options.few_swarms, options.swarms)]
    names = "Start-up, until ready", "Start-up CPU time, with the scan of deadlines", "Idle CPU time per second"
    for name, few, many in zip(names, *figures, strict=True):
        report.row(name, ms(few), ms(many), f"{many / few:.2f}", met=many <= 3 * few)


async def first_read(options: Options, report: Report) -> None:
    report.table("First read of a closed swarm, at most 10 durable writes", "write", "first read", "ratio")
    await prepare(options, options.swarms)
    reads = []
    writes = []
    async with limited_hub(options, options.swarms) as hub, hub.client() as client:
        was_open = await hub.open_swarms()
        for customer in range(0, options.swarms, max(1, options.swarms // FIRST_READS)):
            reads.append((await client.read(customer)).seconds)
            body = encode({"agent_id": "app", "value": customer})
            writes.append((await client.call("/v1/swarms/c0/state/last", body, "PUT")).seconds)
        if await hub.open_swarms() - was_open < 0.9 * len(reads):
            raise SystemExit("error: these reads did not open their swarms; raise --swarms or --memory-mb")
    read = median(reads)
    write = median(writes)
    report.row(f"Median of {len(reads)}", ms(write), ms(read), f"{read / write:.2f}", met=read <= 10 * write)
