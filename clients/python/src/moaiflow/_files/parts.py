"""Spreads a file over several keys, if it is larger than one value of its swarm.

The file's key then holds `{"parts": [NAME, …]}`, and each part is the key `PREFIX//parts/NAME`, which no path leads to.
A part never changes. It is stored before the list that names it, and deleted with the write that drops it.
"""

from __future__ import annotations

import secrets
from typing import Any

from .._records import steps as _steps
from .._records.steps import Steps
from .contents import Content, Part, as_bytes, decode
from .paths import Root

# The most bytes that one character takes in JSON, and an allowance for what surrounds a part's characters.
_CHARACTER_BYTES = 6
_ENVELOPE_BYTES = 20


def folder(root: Root) -> str:
    return f"{root.prefix}//parts/"


def index(root: Root, parts: list[Part]) -> dict[str, list[str]]:
    return {"parts": [part.key.removeprefix(folder(root)) for part in parts]}


def keys(root: Root, value: Any) -> list[str]:
    """Returns no keys for a value that is not a list of parts."""
    names = value["parts"] if isinstance(value, dict) and value.keys() == {"parts"} else None
    is_index = isinstance(names, list) and all(isinstance(name, str) and name.isalnum() for name in names)
    return [folder(root) + name for name in names or ()] if is_index else []


def split(root: Root, content: Content, value_bytes: int, earlier: tuple[Part, ...]) -> list[Part]:
    """Reuses the earlier parts that are unchanged, so that an append does not store the whole file again."""
    length = max(1, (value_bytes - _ENVELOPE_BYTES) // _CHARACTER_BYTES)
    pieces = (content[start:start + length] for start in range(0, len(content), length))
    return [
        earlier[number] if number < len(earlier) and earlier[number].content == piece
        else Part(folder(root) + secrets.token_hex(8), piece)
        for number, piece in enumerate(pieces)]


def load(part_keys: list[str]) -> Steps[tuple[Part, ...] | None]:
    """Returns None if a part is missing, as it is after another agent has replaced the file."""
    parts = []
    for key in part_keys:
        reading = yield from _steps.read(key)
        content = decode(reading.value) if reading else None
        if content is None:
            return None
        parts.append(Part(key, content))
    return tuple(parts)


def joined(parts: tuple[Part, ...]) -> Content:
    texts = [part.content for part in parts if isinstance(part.content, str)]
    return "".join(texts) if len(texts) == len(parts) else b"".join(as_bytes(part.content) for part in parts)
