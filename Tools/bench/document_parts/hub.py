"""A hub process, and a minimal HTTP client that leaves the processors to the hub."""

import asyncio
import json
import re
import time
import uuid
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from hub_process import HubProcess

STATE = "/v1/swarms/default/state"


def encode(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


@dataclass(frozen=True)
class Response:
    status: int
    body: bytes
    seconds: float

    def checked(self) -> "Response":
        if self.status >= 300:
            raise SystemExit(f"error: the hub responded with {self.status}: {self.body[:500]!r}")
        return self

    def __getitem__(self, field: str) -> Any:
        return json.loads(self.body)[field]


@dataclass(frozen=True)
class Connection:
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def request(self, path: str, body: bytes | None = None, method: str = "POST") -> Response:
        """Sends a GET, or a body with an idempotency key, as the clients do."""
        head = f"{'GET' if body is None else method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
        if body is not None:
            head += f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n"
            head += f"Idempotency-Key: {uuid.uuid4()}\r\n"
        start = time.perf_counter()
        self.writer.write(f"{head}\r\n".encode() + (body or b""))
        headers = await self.reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: (\d+)", headers)
        assert length, headers
        content = await self.reader.readexactly(int(length[1]))
        return Response(int(headers[9:12]), content, time.perf_counter() - start)

    async def read(self, key: str, suffix: str = "") -> Response:
        return (await self.request(f"{STATE}/{key}{suffix}")).checked()

    async def write(self, key: str, agent: str = "ann", **fields: object) -> Response:
        return (await self.request(f"{STATE}/{key}/merge", encode({"agent_id": agent, **fields}))).checked()


class Hub:
    client: Connection

    def __init__(self, program: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.process: HubProcess | None = None
        self.port = 0

    async def start(self) -> None:
        # A connection may be idle for a whole part.
        self.process = HubProcess(self.program, self.folder, "--idle-timeout-ms", "3600000")
        self.port = self.process.port
        self.client = await self.connect()

    async def connect(self) -> Connection:
        return Connection(*await asyncio.open_connection("127.0.0.1", self.port, limit=1 << 20))

    def stop(self) -> None:
        assert self.process
        self.process.stop()

    def kill(self) -> None:
        if self.process:
            self.process.kill()

    def cpu_seconds(self) -> float:
        assert self.process
        return self.process.cpu_seconds()
