"""Sixteen takers each take 1 from one stock that must not fall below 0, in a hub and in PostgreSQL.

Both servers flush each write to disk before they respond, and need one request and no read for it. The stock lasts for
the whole round, so no taker may be refused, and the final value shows any lost write.
"""

import functools
import tempfile
from pathlib import Path
from statistics import median

from servers import postgres

from .hub import Connection, Hub
from .postgres_client import Session
from .report import Options, Report
from .writers import ROUND_SECONDS, WRITERS, Figures, drive

STOCK = 1_000_000_000
BASELINE = "PostgreSQL, conditional UPDATE"


async def hub_take(client: Connection, key: str, taker: str, _: int) -> bool:
    await client.write(key, taker, edits=[{"op": "increment", "path": "/kettles", "by": -1, "min": 0}])
    return True


async def postgres_take(session: Session, _taker: str, _: int) -> bool:
    return bool(await session.run("UPDATE stock SET kettles = kettles - 1 WHERE kettles >= 1 RETURNING kettles"))


def verify(left: int, counts: list[int], system: str) -> None:
    if left != STOCK - sum(counts):
        raise SystemExit(f"error: {system} has {left} left after {sum(counts)} of {STOCK} were taken")


async def hub_round(hub: Hub, key: str) -> Figures:
    await hub.client.write(key, merge={"kettles": STOCK})
    clients = [await hub.connect() for _ in WRITERS]
    figures, counts = await drive([functools.partial(hub_take, client, key) for client in clients], ROUND_SECONDS)
    verify((await hub.client.read(key))["value"]["kettles"], counts, "the hub")
    for client in clients:
        client.writer.close()
    return figures


async def postgres_round(port: int) -> Figures:
    sessions = [await Session.connect(port) for _ in WRITERS]
    await sessions[0].run("TRUNCATE stock")
    await sessions[0].run("INSERT INTO stock VALUES ($1)", b"%d" % STOCK)
    figures, counts = await drive([functools.partial(postgres_take, session) for session in sessions], ROUND_SECONDS)
    verify(int((await sessions[0].run("SELECT kettles FROM stock"))[0]), counts, "PostgreSQL")
    for session in sessions:
        session.writer.close()
    return figures


async def measure(hub: Hub, options: Options, report: Report) -> None:
    with tempfile.TemporaryDirectory() as folder, postgres(Path(folder)) as port:
        session = await Session.connect(port)
        assert await session.run("SHOW fsync") == await session.run("SHOW synchronous_commit") == [b"on"]
        await session.run("CREATE TABLE stock (kettles bigint)")
        rounds = [
            {"MoaiFlow, bounded increment": await hub_round(hub, f"stock-{n}"), BASELINE: await postgres_round(port)}
            for n in range(options.count(3))
        ]
    report.table(
        f"Sixteen takers from one stock, median of {len(rounds)} rounds", "takes/s", "client CPU", "x PostgreSQL"
    )
    rates = {name: median(figures[name].rate for figures in rounds) for name in rounds[0]}
    for name, rate in rates.items():
        load = median(figures[name].client_load for figures in rounds)
        report.row(name, f"{rate:,.0f}", f"{load:.0%}", f"{rate / rates[BASELINE]:.2f}")
