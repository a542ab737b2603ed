"""Checks that each route of the hub has a public Swift method or a stated reason in swift_routes.txt.

usage: Tests/Released/symbols.py SYMBOL-GRAPHS | python3 Tests/Released/swift_routes.py PROGRAM
"""

import json
import sys
import tempfile
import urllib.request
from pathlib import Path

from hub import serving


def served_routes(program):
    with (
        tempfile.TemporaryDirectory() as folder,
        serving(program, Path(folder)) as url,
        urllib.request.urlopen(f"{url}/openapi.json", timeout=60) as response,
    ):
        paths = json.load(response)["paths"]
    return {
        f"{method.upper()} {path.replace('/v1/swarms/{swarm}', '~')}"
        for path, operations in paths.items()
        for method in operations.keys() - {"parameters"}
    }


def faults(served, symbols):
    listed = set()
    for line in Path(__file__).with_suffix(".txt").read_text().splitlines():
        if line.startswith("#"):
            continue
        method, routes = line.split(": ")
        listed.update(routes.split(", "))
        if not method.startswith("(") and f" {method}(" not in symbols:
            yield f"{method} is not a public method"
    yield from (f"{route} has no Swift method and no reason" for route in sorted(served - listed))
    yield from (f"{route} is not a route" for route in sorted(listed - served))


if __name__ == "__main__":
    sys.exit("\n".join(faults(served_routes(sys.argv[1]), sys.stdin.read())) or 0)
