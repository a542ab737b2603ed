"""The stored form of a file."""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass
from typing import Any

from .errors import FileError

Content = str | bytes

# No swarm allows a larger value. The hub checks a swarm's own limit, which can be lower.
_MAX_FILE_BYTES = 8 << 20


@dataclass(frozen=True)
class Part:
    key: str
    content: Content


@dataclass(frozen=True)
class File:
    path: str
    key: str
    content: Content
    revision: int
    timestamp: str
    # Empty if the file's key holds the content itself.
    parts: tuple[Part, ...] = ()

    @property
    def text(self) -> str:
        if isinstance(self.content, bytes):
            raise FileError(f"{self.path} is a binary file, so it cannot be shown or edited as text.")
        return self.content


def as_bytes(content: Content) -> bytes:
    return content if isinstance(content, bytes) else content.encode()


def from_bytes(data: bytes) -> Content:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data


def stored_size(path: str, content: Content) -> int:
    try:
        return len(json.dumps(encode(content), ensure_ascii=False, separators=(",", ":")).encode())
    except UnicodeEncodeError:
        raise FileError(f"{path} was not changed, because the text has an unpaired surrogate. Remove it.") from None


def check_storable(path: str, content: Content) -> None:
    size = stored_size(path, content)
    if size > _MAX_FILE_BYTES:
        raise FileError(
            f"{path} was not changed, because it would take {size:,} bytes and the limit is {_MAX_FILE_BYTES:,}. "
            "Split it into smaller files.")


def encode(content: Content) -> str | dict[str, str]:
    return content if isinstance(content, str) else {"base64": base64.b64encode(content).decode()}


def decode(value: Any) -> Content | None:
    """Returns None for a value that is not a file."""
    if isinstance(value, str):
        return value
    if isinstance(value, dict) and value.keys() == {"base64"}:
        try:
            return base64.b64decode(value["base64"], validate=True)
        except (TypeError, ValueError):
            return None
    return None
