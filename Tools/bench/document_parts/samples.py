"""Ordinary documents, and an agent that makes small edits to them."""

import random
from typing import Any

from .hub import Connection, Response, encode

KINDS = {"json": "nested JSON", "text": "Markdown"}
WORDS = ["agent", "branch", "cache", "check", "deploy", "error", "index", "merge", "parser", "queue", "test", "worker"]


def sentence(chance: random.Random) -> str:
    return " ".join(chance.choices(WORDS, k=8))


def plan(size: int) -> dict[str, Any]:
    """Sections with five tasks each, all under one top-level field."""
    chance = random.Random(1)
    sections: dict[str, Any] = {}
    while size > 0:
        tasks = [{"id": n, "title": sentence(chance), "status": "open", "tags": ["a", "b"]} for n in range(5)]
        sections[f"s{len(sections)}"] = section = {"owner": "ann", "tasks": tasks}
        size -= len(encode(section)) + 7
    return {"sections": sections}


def markdown(size: int) -> list[str]:
    chance = random.Random(1)
    lines: list[str] = []
    while size > 0:
        number = len(lines)
        lines.append(f"\n## Part {number}\n" if number % 10 == 0 else f"- Step {number}: {sentence(chance)}, open\n")
        size -= len(lines[-1])
    return lines


class Editor:
    """Changes the status of a random task or line. It never changes the first one, which is left for another agent."""

    def __init__(self, key: str, kind: str, size: int) -> None:
        self.key = key
        self.is_text = kind == "text"
        self.lines = markdown(size) if self.is_text else []
        self.plan = {} if self.is_text else plan(size)
        self.chance = random.Random(2)
        self.count = 0
        self.base = ""

    @property
    def value(self) -> object:
        return "".join(self.lines) if self.is_text else self.plan

    async def create(self, client: Connection) -> Response:
        response = await client.write(self.key, merge=self.value)
        self.base = response["base"]
        return response

    def change(self) -> dict[str, str]:
        self.count += 1
        status = f"done in run {self.count}"
        if self.is_text:
            index = self.chance.randrange(1, len(self.lines) // 10) * 10 + self.chance.randrange(1, 10)
            old = self.lines[index]
            self.lines[index] = f"{old.split(',')[0]}, {status}\n"
            return {"op": "replace_text", "old": old, "new": self.lines[index]}
        section, index = f"s{self.chance.randrange(1, len(self.plan['sections']))}", self.chance.randrange(5)
        self.plan["sections"][section]["tasks"][index]["status"] = status
        return {"op": "set", "path": f"/sections/{section}/tasks/id={index}/status", "value": status}

    async def edit(self, client: Connection, times: int, is_whole: bool = False) -> float:
        """Returns the seconds spent in requests."""
        seconds = 0.0
        for _ in range(times):
            edit = self.change()
            content: dict[str, Any] = {"merge": self.value} if is_whole else {"edits": [edit]}
            response = await client.write(self.key, base=self.base, **content)
            assert response["changed"]
            self.base = response["base"]
            seconds += response.seconds
        return seconds

    async def verify(self, client: Connection) -> None:
        if (await client.read(self.key))["value"] != self.value:
            raise SystemExit(f"error: {self.key} does not have the value that was written")
