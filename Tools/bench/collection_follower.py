"""Follows a collection for Tools/bench/live-collections. Prints its CPU seconds when open, and after each change."""

import argparse
import asyncio
import signal
import sys
import tempfile
import time
from collections.abc import Mapping
from dataclasses import dataclass

from moaiflow import AsyncHub, Hub

FIELDS = ["subject", "status"]


@dataclass
class Row:
    subject: str
    status: str


def report(rows: Mapping[str, Row]) -> None:
    """It takes the rows, because a program would read them after each change."""
    assert rows
    print(time.process_time(), flush=True)


def follow(url: str, prefix: str, store: str | None) -> None:
    with Hub(url) as hub, hub.swarm().state.collection(prefix, Row, fields=FIELDS, store=store) as tickets:
        changes = tickets.changes()
        # With a store, a slow opening returns before the rows have arrived.
        if not tickets.rows:
            next(changes)
            changes = tickets.changes()
        report(tickets.rows)
        for _ in changes:
            report(tickets.rows)


async def follow_async(url: str, prefix: str) -> None:
    async with AsyncHub(url) as hub, await hub.swarm().state.collection(prefix, Row, fields=FIELDS) as tickets:
        changes = tickets.changes()
        report(tickets.rows)
        async for _ in changes:
            report(tickets.rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url")
    parser.add_argument("prefix")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--asyncio", action="store_true")
    kind.add_argument("--store", action="store_true")
    given = parser.parse_args()
    if given.asyncio:
        asyncio.run(follow_async(given.url, given.prefix))
    else:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        with tempfile.TemporaryDirectory() as folder:
            follow(given.url, given.prefix, folder if given.store else None)


if __name__ == "__main__":
    main()
