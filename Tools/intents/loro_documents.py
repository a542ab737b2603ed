"""Merges a case with Loro. Like the other systems, Loro gets whole versions and not the writers' operations."""

import json
import re
from typing import Any

from loro import ExportMode, LoroDoc, LoroMap, LoroMovableList

from .cases import Accepted, Case, Outcome
from .tree import Version


def merge_by_lines(case: Case) -> Outcome:
    return merge(case, "update_by_line")


def merge_by_characters(case: Case) -> Outcome:
    return merge(case, "update")


def merge(case: Case, text_method: str) -> Outcome:
    def write(document: Any, peer: int, version: Version) -> Any:
        document.peer_id = peer
        if isinstance(version, str):
            getattr(document.get_text("root"), text_method)(version)
        else:
            update_map(document.get_map("root"), version)
        document.commit()
        return document

    base = write(LoroDoc(), 1, case.base)
    for fork in [write(base.fork(), peer, version) for peer, version in enumerate(case.writes, 2)]:
        base.import_(fork.export(ExportMode.Snapshot()))
    return Accepted(base.get_deep_value()["root"])


def update_map(container: Any, value: dict[str, Version]) -> None:
    """The objects of a shape keep their keys, and contain only scalars and lists of objects."""
    before = container.get_deep_value()
    for key, member in value.items():
        if key not in before and isinstance(member, list):
            update_list(container.insert_container(key, LoroMovableList()), member)
        elif isinstance(member, list):
            update_list(container.get(key).container, member)
        elif before.get(key) != member:
            container.insert(key, member)


def update_list(container: Any, items: list[Version]) -> None:
    """Moves and updates the items that stay, so that concurrent edits follow them."""
    before = container.get_deep_value()
    sources = match(before, items)
    # For each item of the container, its position in `items`.
    order: list[int] = []
    for position in reversed(range(len(before))):
        if position in sources:
            order.insert(0, sources[position])
        else:
            container.delete(position, 1)
    for item in sorted(set(order) - longest_ascending(order)):
        source = order.index(item)
        order.remove(item)
        destination = order.index(max(earlier)) + 1 if (earlier := [each for each in order if each < item]) else 0
        order.insert(destination, item)
        container.mov(source, destination)
    for position, item in enumerate(items):
        if position not in order:
            container.insert_container(position, LoroMap())
        update_map(container.get(position).container, item)


def match(before: list[Version], after: list[Version]) -> dict[int, int]:
    """Pairs positions by id, or else by likeness. A writer never both adds to a list and removes from it."""
    pairs = [
        (likeness(old, new), source, destination)
        for source, old in enumerate(before)
        for destination, new in enumerate(after)
        if old.get("id") == new.get("id")
    ]
    matches: dict[int, int] = {}
    for _, source, destination in sorted(pairs, reverse=True):
        if source not in matches and destination not in matches.values():
            matches[source] = destination
    return matches


def likeness(first: Version, second: Version) -> float:
    left, right = (set(re.findall(r"\w+", json.dumps(item))) for item in (first, second))
    return len(left & right) / len(left | right)


def longest_ascending(numbers: list[int]) -> set[int]:
    runs: list[list[int]] = [[]]
    for number in numbers:
        runs.append([*max((run for run in runs if not run or run[-1] < number), key=len), number])
    longest = max(runs, key=len)
    return set(longest)
