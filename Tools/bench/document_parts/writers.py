"""Sixteen writers change their own nested field of one document, in a hub and in PostgreSQL.

Both servers flush each write to disk before they respond. A write adds 1 to the writer's field, so the final value
shows any lost write. The writers change the JSON as bytes, because decoding it would make Python the bottleneck.

PostgreSQL gets prepared statements and LZ4 compression. The target's baseline is the faster of two compare-and-swap
loops, with and without backoff. `jsonb_set` is shown for comparison: it needs no loop, but detects no conflict.
"""

import asyncio
import functools
import json
import random
import re
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from servers import postgres

from .hub import STATE, Connection, Hub, encode
from .postgres_client import Session
from .report import Options, Report
from .samples import plan

WRITERS = [f"w{n:02}" for n in range(16)]
ROUND_SECONDS = 1.5
# A step takes the writer's name and its number of accepted writes, and returns whether the write was accepted.
Step = Callable[[str, int], Awaitable[bool]]


@dataclass(frozen=True)
class Figures:
    rate: float
    attempts: float
    client_load: float


def document(size: int, counts: list[int]) -> dict[str, object]:
    return {"plan": {**plan(size), "progress": dict(zip(WRITERS, counts, strict=True))}}


def incremented(value: bytes, writer: str) -> bytes:
    number = re.compile(rb"\d+").search(value, value.index(b'"%s":' % writer.encode()) + len(writer) + 3)
    assert number
    return b"%s%d%s" % (value[: number.start()], int(number[0]) + 1, value[number.end() :])


async def hub_edit(client: Connection, key: str, writer: str, count: int) -> bool:
    edit = {"op": "set", "path": f"/plan/progress/{writer}", "old": count, "value": count + 1}
    await client.write(key, writer, edits=[edit])
    return True


async def hub_merge(client: Connection, key: str, writer: str, _: int) -> bool:
    read = (await client.read(key)).body
    # The fields are in alphabetical order.
    start, end = read.index(b'"value":'), read.rindex(b', "version":')
    base = json.loads(read[:start] + b'"value":0}')["base"]
    value = incremented(read[start + len(b'"value":') : end], writer)
    body = b'{"agent_id":%s,"base":%s,"merge":%s}' % (encode(writer), encode(base), value)
    (await client.request(f"{STATE}/{key}/merge", body)).checked()
    return True


async def swap(session: Session, writer: str, _: int) -> bool:
    version, value = await session.run("SELECT version, body FROM document")
    update = "UPDATE document SET body = $1, version = version + 1 WHERE version = $2 RETURNING version"
    return bool(await session.run(update, incremented(value, writer), version))


async def set_in_place(session: Session, writer: str, count: int) -> bool:
    update = "UPDATE document SET body = jsonb_set(body, $1, $2) RETURNING version"
    return bool(await session.run(update, b"{plan,progress,%s}" % writer.encode(), b"%d" % (count + 1)))


async def drive(steps: list[Step], seconds: float, backs_off: bool = False) -> tuple[Figures, list[int]]:
    attempts = 0
    start, cpu = time.perf_counter(), time.process_time()
    end = start

    async def write(writer: str, step: Step) -> int:
        nonlocal attempts, end
        chance = random.Random(writer)
        count = failures = 0
        while time.perf_counter() < start + seconds:
            attempts += 1
            if await step(writer, count):
                count, failures, end = count + 1, 0, time.perf_counter()
            elif backs_off:
                failures += 1
                await asyncio.sleep(chance.uniform(0, min(0.2, 0.01 * 2**failures)))
        return count

    counts = await asyncio.gather(*map(write, WRITERS, steps))
    load = (time.process_time() - cpu) / (time.perf_counter() - start)
    return Figures(sum(counts) / (end - start), attempts / sum(counts), load), counts


def verify(stored: object, size: int, counts: list[int], system: str) -> None:
    if stored != document(size, counts):
        raise SystemExit(f"error: {system} lost a write")


async def run_round(hub: Hub, port: int, name: str, size: int, seconds: float) -> dict[str, Figures]:
    figures = {}
    empty = document(size, [0] * len(WRITERS))
    clients = [await hub.connect() for _ in WRITERS]
    for label, step in (("edits at a path", hub_edit), ("read and merge", hub_merge)):
        key = f"{name}-{step.__name__}"
        await hub.client.write(key, merge=empty)
        steps: list[Step] = [functools.partial(step, client, key) for client in clients]
        figures[f"MoaiFlow, {label}"], counts = await drive(steps, seconds)
        verify((await hub.client.read(key))["value"], size, counts, "the hub")
    sessions = [await Session.connect(port) for _ in WRITERS]
    for label, update, backs_off in (
        ("compare-and-swap", swap, False),
        ("compare-and-swap with backoff", swap, True),
        ("jsonb_set", set_in_place, False),
    ):
        await sessions[0].run("TRUNCATE document")
        await sessions[0].run("INSERT INTO document VALUES (0, $1)", encode(empty))
        steps = [functools.partial(update, session) for session in sessions]
        figures[f"PostgreSQL, {label}"], counts = await drive(steps, seconds, backs_off)
        verify(json.loads((await sessions[0].run("SELECT body FROM document"))[0]), size, counts, "PostgreSQL")
    for client, session in zip(clients, sessions, strict=True):
        client.writer.close()
        session.writer.close()
    return figures


def show(rounds: list[dict[str, Figures]], size: int, report: Report) -> None:
    has_target = size == 100_000
    report.table(
        f"Sixteen writers on one document of {size // 1_000} kB, median of {len(rounds)} rounds"
        + (" (target: 5 times the best loop)" if has_target else ""),
        *("writes/s", "attempts", "client CPU", "x plain loop", "x best loop"),
    )
    rates = {name: median(figures[name].rate for figures in rounds) for name in rounds[0]}
    plain = rates["PostgreSQL, compare-and-swap"]
    faster = max(plain, rates["PostgreSQL, compare-and-swap with backoff"])
    for name, rate in rates.items():
        attempts = median(figures[name].attempts for figures in rounds)
        load = median(figures[name].client_load for figures in rounds)
        cells = f"{rate:,.0f}", f"{attempts:.1f}", f"{load:.0%}", f"{rate / plain:.2f}", f"{rate / faster:.2f}"
        report.row(name, *cells, met=not has_target or name.startswith("PostgreSQL") or rate >= 5 * faster)


async def measure(hub: Hub, options: Options, report: Report) -> None:
    with tempfile.TemporaryDirectory() as folder, postgres(Path(folder)) as port:
        session = await Session.connect(port)
        assert await session.run("SHOW fsync") == await session.run("SHOW synchronous_commit") == [b"on"]
        await session.run("CREATE TABLE document (version bigint, body jsonb COMPRESSION lz4)")
        for size in (100_000, 10_000):
            names = [f"size{size}-round{n}" for n in range(options.count(3))]
            show([await run_round(hub, port, name, size, ROUND_SECONDS) for name in names], size, report)
