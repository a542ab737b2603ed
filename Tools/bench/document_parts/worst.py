"""Times the worst inputs, and the writes to another key meanwhile."""

import asyncio
import itertools
import uuid
from dataclasses import dataclass, field

from .hub import STATE, Connection, Hub, Response, encode
from .report import Options, Report, ms
from .worst_inputs import INPUTS, Input, fitted


@dataclass
class Trial:
    """The requests of one input. A request that timed out counts with the timeout."""

    hub: Hub
    timeout: float
    seconds: dict[str, float] = field(default_factory=dict)
    cpu: float = 0
    other_key: float = 0
    outcome: str = "timeout"

    async def write_other_key(self, client: Connection, done: asyncio.Event) -> None:
        for count in itertools.count():
            response = await client.write("other", edits=[{"op": "increment", "path": "/count"}])
            self.other_key = max(self.other_key, response.seconds)
            if done.is_set():
                return
            await asyncio.sleep(0.002 if count < 10 else 0.02)

    async def send(self, name: str, path: str, **fields: object) -> Response:
        body = encode(fields)
        client = await self.hub.connect()
        done = asyncio.Event()
        cpu = self.hub.cpu_seconds()
        other = asyncio.create_task(self.write_other_key(client, done))
        try:
            self.seconds[name] = self.timeout
            response = await asyncio.wait_for(self.hub.client.request(path, body), self.timeout)
            self.seconds[name] = response.seconds
            return response
        finally:
            done.set()
            self.cpu = max(self.cpu, self.hub.cpu_seconds() - cpu)
            try:
                await asyncio.wait_for(other, self.timeout)
            except asyncio.TimeoutError:
                self.other_key = self.timeout
            client.writer.close()

    async def run(self, given: Input) -> "Trial":
        path = f"{STATE}/{uuid.uuid4()}/merge"
        try:
            if not given.edits:
                merged = await self.send(
                    "merge", "/v1/merge", base=given.base, stored=given.stored, written=given.written
                )
                merged.checked()
            base = (await self.send("create", path, agent_id="ann", merge=given.base)).checked()["base"]
            (await self.send("first", path, agent_id="ann", merge=given.stored, base=base)).checked()
            write: dict[str, object] = {"edits": given.edits} if given.edits else {"merge": given.written}
            bases = {"token": {"base": base}, "value": {"base_value": given.base}, "none": {}}
            response = await self.send("second", path, agent_id="bob", **write, **bases[given.base_form])
            if response.status == 409:
                self.outcome = "conflict"
            elif response.status == 422 and "too many operations" in response["detail"]:
                self.outcome = "work limit"
            elif response.status in (413, 422):
                self.outcome = str(response["code"])
            else:
                response.checked()
                self.outcome = "merged"
        except asyncio.TimeoutError:
            # A merge cannot be cancelled.
            self.hub.kill()
            await self.hub.start()
        return self


async def measure(hub: Hub, options: Options, report: Report) -> None:
    report.table(
        f"Worst inputs of {options.worst_bytes >> 10} KiB (target: 1 s). Two writes have the same base. "
        "Growth is the hub's CPU time\nfor the slowest request, relative to a quarter of the size: 4 is linear.",
        *("/v1/merge", "first write", "second write", "other key", "hub CPU", "growth", "outcome"),
    )
    await hub.client.write("other", merge={"count": 0})
    for name, build in INPUTS.items():
        if options.worst_filter not in name:
            continue
        small = await Trial(hub, options.worst_timeout).run(fitted(build, options.worst_bytes // 4))
        full = await Trial(hub, options.worst_timeout).run(fitted(build, options.worst_bytes))
        times = [ms(full.seconds[step]) if step in full.seconds else "-" for step in ("merge", "first", "second")]
        growth = "-" if "timeout" in (small.outcome, full.outcome) else f"{full.cpu / small.cpu:.1f}"
        met = full.outcome != "timeout" and max(*full.seconds.values(), full.other_key) < 1
        report.row(name, *times, ms(full.other_key), ms(full.cpu), growth, full.outcome, met=met)
