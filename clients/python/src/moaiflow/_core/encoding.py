"""Encodes the parts of a request: its path, query, idempotency key and body."""

from __future__ import annotations

import contextlib
import datetime
import functools
import hashlib
import json
import os
import urllib.parse
from collections.abc import Mapping
from typing import Any

from ..types import Vote
from .models import JSON, _TaskRef
from .values import _to_json, _with_json_keys

_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False, default=_to_json)
# Longer keys and names are not cached, which bounds the cache's memory.
_MAX_CACHED_SEGMENT = 512


def ballot(swarm: str, proposal: Mapping[str, JSON], agent: str, vote: Vote) -> bytes:
    """Returns the bytes that an agent signs to vote. They bind the vote to this proposal and its content."""
    content = _canonical_json({"body": proposal["body"], "on_approval": proposal["on_approval"]})
    return _canonical_json({
        "agent_id": agent, "hash": hashlib.sha256(content).hexdigest(), "proposal": proposal["id"], "swarm": swarm,
        "vote": vote,
    })


def _encode_json(value: JSON) -> bytes:
    """Encodes a value. If that fails, the error shows the text before the invalid part, to help locate it."""
    try:
        try:
            return _ENCODER.encode(value).encode()
        except TypeError:
            pass
        # Converting the keys copies the value, which few values need.
        value = _with_json_keys(value)
        return _ENCODER.encode(value).encode()
    except RecursionError:
        raise ValueError("cannot send a value that is circular or nested too deeply as JSON") from None
    except (TypeError, ValueError) as error:
        before = b""
        with contextlib.suppress(TypeError, ValueError):
            for part in _ENCODER.iterencode(value):
                before = (before + part.encode())[-60:]
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(
            f"{error} (after …{before.decode(errors='ignore')}); send times and bytes as strings, and NaN as None"
        ) from error


def _canonical_json(value: JSON) -> bytes:
    """Encodes a value with fields in byte order, no spaces and the shortest form of each number."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=True, allow_nan=False).encode()


def _without_none(**fields: JSON) -> dict[str, JSON]:
    return {name: value for name, value in fields.items() if value is not None}


def _quote(segment: str) -> str:
    if type(segment) is str and len(segment) <= _MAX_CACHED_SEGMENT:
        return _quote_cached(segment)
    try:
        return urllib.parse.quote(segment, safe="")
    except TypeError:
        raise TypeError(f"a key, name or id must be a string, not {segment!r}") from None


@functools.lru_cache(maxsize=256)
def _quote_cached(segment: str) -> str:
    return urllib.parse.quote(segment, safe="")


def _task_path(task: _TaskRef) -> str:
    return "/tasks/" + _quote(str(task) if isinstance(task, int) else task)


def _query_string(items: dict[str, Any] | None) -> str:
    if not items:
        return ""
    present = {name: value for name, value in items.items() if value not in (None, "")}
    return "?" + urllib.parse.urlencode(present) if present else ""


def _query_flag(value: bool | None) -> str | None:
    return None if value is None else "true" if value else "false"


def _idempotency_key(id: str | None = None) -> str:
    """Returns the Idempotency-Key header for a command's id, or a random key if there is no id.

    An id is hashed if a header cannot carry it unchanged. Headers allow few characters, lose spaces at both ends, and
    are parsed as quoted strings if they start with a quote.
    """
    if id is None or id == "":
        return os.urandom(16).hex()
    if not isinstance(id, str):
        raise TypeError(f"an id must be a string, not {id!r}")
    if id.isascii() and id.isprintable() and id == id.strip() and id[0] != '"' and len(id) <= 256:
        return id
    return "sha256-" + hashlib.sha256(id.encode(errors="surrogatepass")).hexdigest()


def _timestamp(moment: str | datetime.datetime | None) -> str | None:
    """Formats a time as RFC 3339. Also accepts the output of `str(datetime)`."""
    if isinstance(moment, str):
        with contextlib.suppress(ValueError):
            parsed = datetime.datetime.fromisoformat(moment)
            return moment if parsed.tzinfo is None else parsed.isoformat(timespec="milliseconds")
        return moment
    if moment is not None and getattr(moment, "tzinfo", None) is None:
        raise ValueError(f"{moment} has no time zone; pass a time such as datetime.now(timezone.utc)")
    return None if moment is None else moment.isoformat(timespec="milliseconds")


def _with_timestamps(task: Mapping[str, Any]) -> dict[str, JSON]:
    return dict(task) | {name: _timestamp(task[name]) for name in ["not_before", "deadline"] if name in task}


def _is_document_write(write: object) -> bool:
    return isinstance(write, Mapping) and ("merge" in write or "edits" in write)
