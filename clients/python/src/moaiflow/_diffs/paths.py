"""Follows a path such as "/todos/id=3/title" through a value, as the hub does."""

from __future__ import annotations

import re

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .patches import _escape_segment, _path_segments

_Path = tuple[str, ...]

_PATH_SYNTAX = re.compile(r"(/([^/~]|~[01])*)*")
_LIST_INDEX = re.compile("0|[1-9][0-9]*")


def _parse_path(text: str) -> _Path:
    if text == "":
        return ()
    if not isinstance(text, str) or not _PATH_SYNTAX.fullmatch(text):
        raise ValueError(f'{text!r} is not a path such as "/todos/id=3/title"; build one with Edit.path')
    return tuple(_path_segments(text))


def _format_path(path: _Path) -> str:
    return "".join(f"/{_escape_segment(segment)}" for segment in path)


def _is_within(path: _Path, outer: _Path) -> bool:
    """Whether `path` is at or below `outer`."""
    return path[:len(outer)] == outer


def _selects_by_id(segment: str) -> bool:
    return segment.startswith("id=")


def _has_selected_id(item: JSON, segment: str) -> bool:
    return isinstance(item, dict) and type(item.get("id")) in (str, int) and f"id={item['id']}" == segment


def _list_position(items: list[JSON], segment: str) -> int | None:
    """The position that a segment selects, which may be the end. None if no item, or more than one, has the ID."""
    if _selects_by_id(segment):
        found = [index for index, item in enumerate(items) if _has_selected_id(item, segment)]
        return found[0] if len(found) == 1 else None
    if _LIST_INDEX.fullmatch(segment) and int(segment) <= len(items):
        return int(segment)
    return len(items) if segment == "-" else None


def _part_at(value: JSON, path: _Path) -> JSON:
    """Returns _ABSENT if the path leads nowhere."""
    for segment in path:
        if isinstance(value, dict):
            value = value.get(segment, _ABSENT)
        elif isinstance(value, list) and (index := _list_position(value, segment)) is not None and index < len(value):
            value = value[index]
        else:
            return _ABSENT
    return value
