#!/usr/bin/env python3
"""The public symbols of the libraries, one a line, from the graphs that Tools/symbol-graphs writes.

Tests/Released/symbols.py FOLDER                 prints them
Tests/Released/symbols.py FOLDER RELEASED…       names what would break a program written against a released list
"""

from __future__ import annotations

import json
import pathlib
import re
import sys
from collections.abc import Iterable

# What programs import. The suites of MoaiFlowTesting may change with what they test.
LIBRARIES = ("MoaiCRDT", "MoaiMerge", "MoaiFlow", "MoaiFlowSQLite", "MoaiFlowNATS", "MoaiFlowHub", "MoaiFlowClient")
# MoaiFlow exports MoaiMerge, so each symbol of MoaiMerge is also one of MoaiFlow.
EXPORTERS = {"MoaiMerge": "MoaiFlow"}
# A program can switch over such an enum without a default, so it counts as exhaustive.
GROWING = "@nonexhaustive(warn) "
# Says where the payload of a case lies, of which no program knows.
BOXED = "indirect "
CASE = re.compile(r"(?P<enum>\S+ \S+)\.\S+ :: (@\S+ )*case ")


def is_there(line: str, now: set[str]) -> bool:
    """Compatible changes: a constant becomes computed, a property gains a setter, or a function leaves its actor."""
    name, _, declaration = line.partition(" :: ")
    constant = declaration.removeprefix("let ")
    return (
        line in now
        or (constant != declaration and is_there(f"{name} :: var {constant} {{ get }}", now))
        or line.removesuffix(" { get }") + " { get set }" in now
        or (" async " in declaration and f"{name} :: nonisolated {declaration}" in now)
    )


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
                declaration = declaration.removeprefix(GROWING).removeprefix(BOXED)
                first, *rest = symbol["pathComponents"]
                for name in [first, *heirs.get(first, [])]:
                    said = declaration if rest else declaration.replace(first, name)
                    lines.add(f"{module} {'.'.join([name, *rest])} :: {said}")
    return sorted(lines)


def inherited(folder: pathlib.Path, own: list[str]) -> set[str]:
    """The members that a type has through a public protocol. A caller cannot tell them from the type's own."""
    lines = set()
    graphs = [(file.name, json.loads(file.read_text())) for file in folder.glob("*.symbols.json")]
    names = {s["identifier"]["precise"]: s["pathComponents"] for _, graph in graphs for s in graph["symbols"]}
    members = [line.split(" ", 1)[1] for line in own]
    for file, graph in graphs:
        module = file.removesuffix(".symbols.json").split("@")[0]
        for relation in graph["relationships"]:
            if relation["kind"] == "conformsTo" and {relation["source"], relation["target"]} <= names.keys():
                conformer, protocol = (".".join(names[relation[end]]) + "." for end in ("source", "target"))
                for member in members:
                    if member.startswith(protocol):
                        lines.add(f"{module} {conformer}{member.removeprefix(protocol)}")
    return lines | {line.replace(" :: func ", " :: nonisolated func ") for line in lines}


def exported(lines: Iterable[str]) -> list[str]:
    """The symbols of exported modules, as symbols of the modules that export them."""
    parts = (line.partition(" ") for line in lines)
    return [f"{EXPORTERS[module]} {symbol}" for module, _, symbol in parts if module in EXPORTERS]


def breaking_cases(now: list[str], released: set[str]) -> list[str]:
    """The cases that no release had, in enums that a released program could switch over without a default."""
    exhaustive = set()
    for line in released:
        name, _, declaration = line.partition(" :: ")
        if "enum" in declaration.split() and "@nonexhaustive" not in declaration.split():
            exhaustive.add(name)
    return [
        line
        for line in now
        if line not in released and (case := CASE.match(line)) is not None and case["enum"] in exhaustive
    ]


def main() -> int:
    now = symbols(pathlib.Path(sys.argv[1]))
    if not now:
        sys.exit(f"{sys.argv[1]} has no symbol graphs")
    if len(sys.argv) == 2:
        print("\n".join(now))
        return 0
    known = set(now) | inherited(pathlib.Path(sys.argv[1]), now)
    known |= set(exported(known))
    gone = 0
    for released in sys.argv[2:]:
        for line in sorted(set(pathlib.Path(released).read_text().splitlines())):
            if not is_there(line, known):
                print(f"{released}: gone or changed: {line}")
                gone += 1
    all_released = {line for file in sys.argv[2:] for line in pathlib.Path(file).read_text().splitlines()}
    added = breaking_cases(now + exported(now), all_released)
    for line in added:
        print(f"a new case breaks `switch` statements over a released enum: {line}")
    return 1 if gone or added else 0


if __name__ == "__main__":
    sys.exit(main())
