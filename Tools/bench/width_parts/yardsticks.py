"""The CPU time that well-known tools need for comparable jobs."""

import contextlib
import functools
import json
import mmap
import re
import socket
import sqlite3
import statistics
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from servers import serving

from .costs import Meter, Operation
from .samples import unique

# Most rows are compared with Redis, whose single rounds are short and vary widely.
REDIS_ROUNDS = 9


@dataclass(frozen=True)
class Yardstick:
    label: str
    seconds: float

    def __add__(self, other: "Yardstick") -> "Yardstick":
        # Only the tools' names fit into the column.
        tools = (re.findall("[A-Za-z]+", each.label)[0] for each in (self, other))
        return Yardstick(" + ".join(tools), self.seconds + other.seconds)

    def __rmul__(self, count: int) -> "Yardstick":
        return Yardstick(f"{count:,} {self.label}", count * self.seconds)


def yardstick(label: str, operation: Operation, most: int = 3) -> Yardstick:
    return Yardstick(label, Meter().measure(operation, most=most).seconds)


def json_both_ways(value: object) -> Yardstick:
    text = json.dumps(value)
    return yardstick("json both ways", lambda: json.dumps(json.loads(text)), most=20)


@functools.cache
def copy_seconds(size: int) -> float:
    """The time to copy `size` bytes into new memory."""
    data = b"x" * size

    def copy() -> None:
        with mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE) as memory:
            memory.write(data)

    return Meter().measure(copy, most=20).seconds


def redis_round_trips(folder: Path) -> tuple[Yardstick, Yardstick]:
    """Returns a small durable write and a small read, each with the time of client and server."""
    command = ["redis-server", "--bind", "127.0.0.1", "--appendonly", "yes", "--appendfsync", "always", "--port"]
    with serving(command, folder, "Ready to") as port, socket.create_connection(("127.0.0.1", port)) as link:
        def call(request: bytes) -> bytes:
            link.sendall(request)
            return link.recv(8_192)

        def seconds(request: bytes) -> float:
            return statistics.median(meter.measure(lambda: call(request)).seconds for _ in range(REDIS_ROUNDS))

        meter = Meter(server=int(re.findall(rb"process_id:(\d+)", call(b"INFO server\r\n"))[0]))
        write, read = seconds(b"SET k " + b"x" * 100 + b"\r\n"), seconds(b"GET k\r\n")
    return Yardstick("Redis SET", write), Yardstick("Redis GET", read)


@dataclass(frozen=True)
class Table:
    """What SQLite needs for a table of JSON records."""

    load: Yardstick
    keys: Yardstick
    values: Yardstick
    scan: Yardstick
    copy: Yardstick


def sqlite_table(folder: Path, records: Sequence[tuple[str, object]]) -> Table:
    with contextlib.closing(sqlite3.connect(folder / "table")) as database:
        database.executescript(
            "PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE t (k TEXT PRIMARY KEY, v)")

        def load() -> None:
            with database:
                database.executemany("INSERT INTO t VALUES (?, ?)", ((k, json.dumps(v)) for k, v in records))

        def query(statement: str, *parameters: str) -> list[tuple[str]]:
            return database.execute(statement, parameters).fetchall()

        return Table(
            load=Yardstick("SQLite insert", Meter().measure(load, most=1, warm=False).seconds),
            keys=yardstick("SQLite keys", lambda: query("SELECT k FROM t")),
            values=yardstick("SQLite select", lambda: [json.loads(value) for value, in query("SELECT v FROM t")]),
            scan=yardstick("SQLite LIKE", lambda: query("SELECT k FROM t WHERE v LIKE '%zebra%'")),
            copy=yardstick("SQLite VACUUM", lambda: query("VACUUM INTO ?", str(folder / f"copy{unique()}"))))
