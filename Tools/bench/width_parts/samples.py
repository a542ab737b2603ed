"""Generates the inputs. Equal sizes give equal values."""

import itertools
import random
from collections.abc import Iterable, Iterator
from typing import Any, TypeVar

WORDS = (
    "plan", "build", "test", "review", "merge", "deploy", "parser", "cache", "index", "query", "agent", "task", "retry",
    "budget", "schema", "report")
RECORD_BYTES = 135
LINE_BYTES = 57
# The most writes, tasks or leases in one request.
BATCH = 1_000
# Longer than any part, so that no agent, lease or wait expires.
HOUR_MS = 3_600_000

Item = TypeVar("Item")

_numbers = itertools.count(1)


def unique() -> int:
    """Returns a new number, so that a repeated write changes its key."""
    return next(_numbers)


def sentence(source: random.Random) -> str:
    return " ".join(source.choices(WORDS, k=8)) + f" {source.randrange(10**6)}"


def records(count: int) -> list[dict[str, Any]]:
    source = random.Random(count)
    return [
        {"id": f"r{n}", "title": sentence(source), "done": False, "score": source.randrange(100), "tags": ["a", "b"]}
        for n in range(count)]


def document(size: int) -> dict[str, Any]:
    """Returns an object of about `size` bytes, nearly all of which are in its list `items`."""
    return {"title": "plan", "count": 0, "items": records(max(2, size // RECORD_BYTES))}


def change_first_item(value: dict[str, Any]) -> dict[str, Any]:
    value["items"][0]["score"] = 1_000 + unique()
    return value


def prose(size: int) -> str:
    """Returns about `size` bytes of Markdown, whose first section is "Part 0"."""
    source, lines = random.Random(size), range(max(9, size // LINE_BYTES))
    return "".join(sentence(source) + "\n" if n % 20 else f"\n## Part {n}\n\n" for n in lines)


def batches(items: Iterable[Item], size: int = BATCH) -> Iterator[list[Item]]:
    rest = iter(items)
    while batch := list(itertools.islice(rest, size)):
        yield batch
