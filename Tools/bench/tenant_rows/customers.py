"""A hub with one swarm for each customer, and the customers' requests."""

import asyncio
import contextlib
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from document_parts.hub import Connection, Response, encode
from document_parts.samples import plan
from hub_process import TIMEOUT_SECONDS, HubProcess

MB = 1_000_000
PLAN = plan(20_000)
PLAN_JSON = encode(PLAN)
INCREMENT = encode({"agent_id": "bot", "edits": [{"op": "increment", "path": "/saves"}]})
# A request that gets 503 is repeated, as the clients do.
ATTEMPTS = 300
RETRY_SECONDS = 0.1


@dataclass(frozen=True)
class Options:
    program: Path
    folder: Path
    swarms: int
    few_swarms: int
    cluster_swarms: int
    active: int
    memory_mb: int
    large_bytes: int
    seconds: float


class Hub:
    def __init__(self, process: HubProcess) -> None:
        self.process = process
        self.retries = 0

    @contextlib.asynccontextmanager
    async def client(self) -> AsyncIterator["Client"]:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.process.port, limit=1 << 20)
        with contextlib.closing(writer):
            yield Client(self, Connection(reader, writer))

    async def serve(
        self, customers: Sequence[int], visit: Callable[["Client", int], Awaitable[object]], active: int
    ) -> None:
        """Visits each customer once, with `active` visits at a time."""
        waiting = iter(customers)

        async def work() -> None:
            async with self.client() as client:
                for customer in waiting:
                    await visit(client, customer)

        await asyncio.gather(*(work() for _ in range(active)))

    async def open_swarms(self) -> int:
        async with self.client() as client:
            gauge = re.search(rb"(?m)^moai_flow_swarms_open (\d+)", (await client.call("/metrics")).body)
        if gauge is None:
            raise SystemExit("error: the hub does not report moai_flow_swarms_open")
        return int(gauge[1])

    def megabytes(self, field: str) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition(f"{field}:")[2].split()[0]) * 1024 / MB


@dataclass(frozen=True)
class Client:
    hub: Hub
    connection: Connection

    async def call(self, path: str, body: bytes | None = None, method: str = "POST") -> Response:
        """The response's time includes all attempts."""
        start = time.perf_counter()
        for _ in range(ATTEMPTS):
            response = await asyncio.wait_for(self.connection.request(path, body, method), TIMEOUT_SECONDS)
            if response.status != 503:
                break
            self.hub.retries += 1
            await asyncio.sleep(RETRY_SECONDS)
        return Response(response.status, response.body, time.perf_counter() - start).checked()

    async def write(self, customer: int, body: bytes = INCREMENT, key: str = "plan") -> Response:
        return await self.call(f"/v1/swarms/c{customer}/state/{key}/merge", body)

    async def save(self, customer: int, value: bytes, key: str = "plan", base: str | None = None) -> Response:
        base_field = b'"base":%s,' % encode(base) if base else b""
        return await self.write(customer, b'{"agent_id":"app",%s"merge":%s}' % (base_field, value), key)

    async def sign_up(self, customer: int, value: bytes = PLAN_JSON) -> None:
        await self.call(f"/v1/swarms/c{customer}", b"{}", "PUT")
        await self.save(customer, b'{"customer":%d,%s' % (customer, value[1:]))

    async def read(self, customer: int, expected: dict[str, object] = PLAN) -> Response:
        response = await self.call(f"/v1/swarms/c{customer}/state/plan")
        value = response["value"]
        if value["customer"] != customer or value["sections"] != expected["sections"]:
            raise SystemExit(f"error: the swarm c{customer} does not have the value that was written")
        return response


@contextlib.asynccontextmanager
async def serving(options: Options, folder: str, *arguments: str) -> AsyncIterator[Hub]:
    """Yields a hub once it is ready."""
    hub = Hub(HubProcess(options.program, options.folder / folder, *arguments))
    try:
        async with hub.client() as client:
            await client.call("/readyz")
        yield hub
    finally:
        hub.process.stop()
