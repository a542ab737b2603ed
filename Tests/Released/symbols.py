#!/usr/bin/env python3
"""The public symbols of the libraries, one a line, from the graphs that Tools/symbol-graphs writes.

usage: Tests/Released/symbols.py FOLDER
"""

from __future__ import annotations

import json
import pathlib
import sys

# What programs import. The suites of MoaiFlowTesting may change with what they test.
LIBRARIES = ("MoaiCRDT", "MoaiMerge", "MoaiFlow", "MoaiFlowSQLite", "MoaiFlowNATS", "MoaiFlowHub", "MoaiFlowClient")


def symbols(folder: pathlib.Path) -> list[str]:
    lines = set()
    for file in folder.glob("*.symbols.json"):
        # Extensions of another module's types have a file of their own, MODULE@OTHER.
        module = file.name.removesuffix(".symbols.json").split("@")[0]
        if module not in LIBRARIES:
            continue
        graph = json.loads(file.read_text())
        symbols = {symbol["identifier"]["precise"]: symbol for symbol in graph["symbols"]}
        # What a protocol takes over from another one is its own, too.
        heirs: dict[str, list[str]] = {}
        for relation in graph["relationships"]:
            source, target = symbols.get(relation["source"]), symbols.get(relation["target"])
            is_protocol = source is not None and source["kind"]["identifier"] == "swift.protocol"
            if relation["kind"] == "conformsTo" and is_protocol and target is not None:
                heirs.setdefault(target["pathComponents"][0], []).append(source["pathComponents"][0])
        for symbol in symbols.values():
            if symbol["accessLevel"] in ("public", "open"):
                declaration = "".join(part["spelling"] for part in symbol.get("declarationFragments", []))
                first, *rest = symbol["pathComponents"]
                for name in [first, *heirs.get(first, [])]:
                    said = declaration if rest else declaration.replace(first, name)
                    lines.add(f"{module} {'.'.join([name, *rest])} :: {said}")
    return sorted(lines)


if __name__ == "__main__":
    if not (found := symbols(pathlib.Path(sys.argv[1]))):
        sys.exit(f"{sys.argv[1]} has no symbol graphs")
    print("\n".join(found))
