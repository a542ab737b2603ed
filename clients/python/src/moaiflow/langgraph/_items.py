"""The keys and values of a store's items.

An item is stored as its own dict. If it has a TTL, embeddings or a long key, it is stored as the list
`[HEADER, DICT]` instead, which no dict can be mistaken for. The header has these fields:

    item_format    2
    ttl            minutes, or null
    vectors        unit vectors, each as Base64 of little-endian 32-bit floats
    nonce          with a TTL, a random string, because writing an equal value would not renew the key's timestamp
    key            the full key, if it is too long for the hub

A key that is too long is stored as its start, a mark and the SHA-256 hash of the full key.
"""

from __future__ import annotations

import datetime
import hashlib
import json
import re
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from langgraph.store.base import InvalidNamespaceError, SearchItem

from .._records import blobs as _blobs
from .._records.blobs import MAX_KEY_BYTES, MAX_VALUE_BYTES, StorageError
from .._records.steps import Entry

_FORMAT = 2
# The hub's limits for the nesting of a value and for its integers.
_MAX_DEPTH = 64
_INTEGERS = range(-1 << 63, 1 << 63)
# The hub rejects control characters in keys.
_RESERVED = re.compile(r"[%/\x00-\x1f\x7f-\x9f]")
_ESCAPED = re.compile(r"%(25|2F|7F|[0189][0-9A-F])")
# The marks say where a long key was cut. No other key has them, because a percent sign is escaped.
_CUT_NAME = "%~"
_CUT_NAMESPACE = "%+"
_HASH_DIGITS = 64
_KEPT_BYTES = MAX_KEY_BYTES - len(_CUT_NAME) - _HASH_DIGITS


@dataclass(frozen=True)
class StoredItem:
    entry: Entry
    full_key: str
    value: dict[str, Any]
    ttl: float | None = None
    vectors: Sequence[str] = ()

    def result(self, prefix: str, score: float | None = None) -> SearchItem:
        path = item_path(prefix, self.full_key)
        # Python 3.10 does not accept the suffix Z.
        written = datetime.datetime.fromisoformat(self.entry.timestamp.replace("Z", "+00:00"))
        return SearchItem(path[:-1], path[-1], self.value, created_at=written, updated_at=written, score=score)


def item_key(prefix: str, namespace: tuple[str, ...], name: str) -> str:
    if not all(isinstance(label, str) and "\0" not in label for label in namespace):
        raise InvalidNamespaceError(f"the labels of the namespace {namespace!r} must be strings without NUL bytes")
    parts = (_RESERVED.sub(lambda match: f"%{ord(match[0]):02X}", part) for part in (*namespace, name))
    return "/".join([prefix, *parts])


def stored_key(prefix: str, full_key: str) -> str:
    """The key in the shared state. The store's own prefix is never cut."""
    if len(full_key.encode()) <= MAX_KEY_BYTES:
        return full_key
    start = kept_start(prefix, full_key)
    mark = _CUT_NAMESPACE if "/" in full_key[len(start):] else _CUT_NAME
    return start + mark + hashlib.sha256(full_key.encode()).hexdigest()


def kept_start(prefix: str, full_key: str) -> str:
    """The part that a stored key keeps, however the full key continues."""
    return max(full_key.encode()[:_KEPT_BYTES].decode(errors="ignore"), f"{prefix}/", key=len)


def has_cut_namespace(key: str) -> bool:
    return key[:-_HASH_DIGITS].endswith(_CUT_NAMESPACE)


def item_path(prefix: str, key: str) -> tuple[str, ...]:
    """Returns the labels of an item's namespace, followed by its name."""
    parts = key.removeprefix(prefix + "/").split("/")
    return tuple(_ESCAPED.sub(lambda match: chr(int(match[1], 16)), part) for part in parts)


def parse_items(entries: Iterable[Entry]) -> list[StoredItem]:
    """Skips the keys that hold something other than an item."""
    items = []
    for entry in entries:
        match entry.value:
            case dict():
                items.append(StoredItem(entry, entry.key, entry.value))
            case [{"item_format": format}, *_] if format != _FORMAT:
                raise StorageError(
                    f"{entry.key} has storage format {format}, but this version of moaiflow supports formats up to "
                    f"{_FORMAT}; upgrade moaiflow")
            case [{"item_format": _, "ttl": ttl, "vectors": vectors} as header, dict() as value]:
                items.append(StoredItem(entry, header.get("key", entry.key), value, ttl, vectors))
    return items


def item_write(
    prefix: str, full_key: str, value: Mapping[str, Any] | None, ttl: float | None, vectors: list[str]
) -> _blobs.Write:
    """Builds the write that puts or deletes an item. Raises an error if the hub would reject it."""
    key = stored_key(prefix, full_key)
    if value is None:
        return _blobs.deletion(key)
    try:
        if not isinstance(value, Mapping):
            raise TypeError(f"its value must be a dict, not {value!r:.80}")
        stored: Any = value
        header: dict[str, Any] = {"item_format": _FORMAT, "ttl": None, "vectors": vectors}
        if key != full_key:
            header["key"] = full_key
        if ttl is not None:
            stored = [header | {"ttl": float(ttl), "nonce": secrets.token_hex(8)}, value]
        elif vectors or key != full_key:
            stored = [header, value]
        _check(stored, _MAX_DEPTH)
        stored = plain(stored)
        size = len(json.dumps(stored, ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode())
    except (TypeError, ValueError) as error:
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(f"{key} cannot be stored: {error}") from error
    if size > MAX_VALUE_BYTES or len(key.encode()) > MAX_KEY_BYTES:
        advice = f"; the value includes {len(vectors)} embeddings, so index fewer fields" if vectors else ""
        raise ValueError(
            f"{key} cannot be stored: the key has {len(key.encode())} bytes and the value {size}; they must have at "
            f"most {MAX_KEY_BYTES} and {MAX_VALUE_BYTES}{advice}")
    return _blobs.assignment(key, stored)


def _check(value: Any, depth: int) -> None:
    """Rejects valid JSON that the hub does not accept."""
    if isinstance(value, int) and value not in _INTEGERS:
        raise ValueError("it has an integer outside the 64-bit range; store it as a string")
    if isinstance(value, (Mapping, list, tuple)):
        if depth == 0:
            raise ValueError(f"its value has more than {_MAX_DEPTH} levels")
        for part in value.values() if isinstance(value, Mapping) else value:
            _check(part, depth - 1)


def plain(value: Any) -> Any:
    """Converts mappings to dicts and tuples to lists, as a round trip through JSON would."""
    if isinstance(value, Mapping):
        return {name: plain(part) for name, part in value.items()}
    return [plain(part) for part in value] if isinstance(value, (list, tuple)) else value
