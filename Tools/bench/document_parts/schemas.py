"""Measures the cost of a schema for a small edit, and the time of the costliest schemas."""

import itertools
import json
import urllib.request

from .hub import STATE, Hub, encode
from .report import Options, Report, ms

ITEM = {
    "type": "object",
    "properties": {
        "id": {"type": "integer", "minimum": 0},
        "title": {"type": "string", "maxLength": 80, "pattern": "^[a-z ]+$"},
        "due": {"anyOf": [{"type": "string", "format": "date-time"}, {"type": "null"}]},
    },
    "required": ["id", "title"],
}
MODEL = {"properties": {"items": {"type": "array", "items": {"$ref": "#/$defs/Item"}}}, "$defs": {"Item": ITEM}}
ITEM_BYTES = 75
SIZES = (50_000, 5_000_000)
KINDS = {"plain": "no schema", "typed": "schema"}
PLACES = {"beside a long list": "/count", "in a long list": "/items/500/count"}

DOUBLING = {f"n{level}": {"allOf": [{"$ref": f"#/$defs/n{level + 1}"}] * 2} for level in range(40)} | {"n40": {}}
COSTLY = {
    "a pattern that backtracks elsewhere": {"pattern": "^(a+)+$"},
    "a pattern with many states": {"pattern": "a{0,200}b"},
    "references that double 40 times": {"$ref": "#/$defs/n0", "$defs": DOUBLING},
}


def set_schemas(hub: Hub, schemas: dict[str, object]) -> None:
    policies = [{"pattern": key, "schema": schema} for key, schema in schemas.items()]
    url = f"http://127.0.0.1:{hub.port}/v1/swarms/default"
    request = urllib.request.Request(url, encode({"policies": policies}), {"Content-Type": "application/json"})
    request.method = "PUT"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        json.load(response)


async def cpu_per_edit(hub: Hub, key: str, size: int, edits: int, path: str) -> float:
    """Increments the number at a path, after one edit that is not measured."""
    items = [
        {"id": n, "title": "write the release notes", "due": "2030-01-02T03:04:05Z"} for n in range(size // ITEM_BYTES)
    ]
    await hub.client.write(key, merge={"items": items, "count": 0})
    edit = {"op": "increment", "path": path, "by": 1}
    await hub.client.write(key, edits=[edit])
    start = hub.cpu_seconds()
    for _ in range(edits):
        await hub.client.write(key, edits=[edit])
    return (hub.cpu_seconds() - start) / edits


async def measure(hub: Hub, options: Options, report: Report) -> None:
    set_schemas(hub, {"typed*": MODEL})
    report.table("The hub's CPU time for a small edit (target: 3 times)", "50 kB", "5 MB", "ratio")
    for (kind, name), (place, path) in itertools.product(KINDS.items(), PLACES.items()):
        small, large = [
            await cpu_per_edit(hub, f"{kind}{size}{len(path)}", size, options.count(50), path) for size in SIZES
        ]
        report.row(f"{place}, {name}", ms(small), ms(large), f"{large / small:.1f}", met=large <= 3 * small)

    report.table(f"Costly schemas, with a string of {options.worst_bytes >> 10} KiB", "hub CPU", "refused by")
    for name, schema in COSTLY.items():
        set_schemas(hub, {"costly": schema})
        start = hub.cpu_seconds()
        body = encode({"agent_id": "ann", "merge": "a" * (options.worst_bytes - 3) + "!"})
        response = await hub.client.request(f"{STATE}/costly/merge", body)
        report.row(name, ms(hub.cpu_seconds() - start), response["violations"][0]["rule"])
