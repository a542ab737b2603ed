"""The paths at which a copy shows its own pending edits instead of the confirmed value."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from .._core.frozen import _ABSENT, _FrozenDict, _sort_fields
from .._core.models import JSON
from .._diffs.patches import _path_segments, _Step

# The names of nested fields. It never leads into a list.
_HeldPath = tuple[str, ...]


def _held_paths(before: JSON, patch: Sequence[_Step]) -> frozenset[_HeldPath]:
    """The path of each step, cut before the first list index."""
    paths = set()
    for step in patch:
        names = []
        value = before
        for name in _path_segments(step["path"]):
            if not isinstance(value, dict):
                break
            names.append(name)
            value = value.get(name)
        paths.add(tuple(names))
    return frozenset(paths)


def _overlay(value: JSON, source: JSON, paths: Iterable[_HeldPath]) -> JSON:
    """Returns `value` with what `source` has at the paths, or at a parent that is not an object in both."""
    below: dict[str, list[_HeldPath]] = {}
    for path in paths:
        if not (path and isinstance(value, dict) and isinstance(source, dict)):
            return source
        below.setdefault(path[0], []).append(path[1:])
    if not below or value is source:
        return value
    fields = _FrozenDict(value)
    for name, rests in below.items():
        item = _overlay(value.get(name, _ABSENT), source.get(name, _ABSENT), rests)
        if item is _ABSENT:
            dict.pop(fields, name, None)
        else:
            dict.__setitem__(fields, name, item)
    if not fields.keys() <= value.keys():
        _sort_fields(fields)
    return fields


class _PathSet:
    """Tells whether a path is at, above or below one of its own. It has a path until each addition is removed."""

    def __init__(self, paths: Iterable[_HeldPath] = ()) -> None:
        self._paths: dict[_HeldPath, int] = {}
        self._parents: dict[_HeldPath, int] = {}
        self.add(paths)

    def __bool__(self) -> bool:
        return bool(self._paths)

    def __iter__(self) -> Iterator[_HeldPath]:
        return iter(self._paths)

    def add(self, paths: Iterable[_HeldPath]) -> None:
        self._count(paths, 1)

    def remove(self, paths: Iterable[_HeldPath]) -> None:
        self._count(paths, -1)

    def overlaps(self, paths: Iterable[_HeldPath]) -> bool:
        return bool(self._paths) and any(
            path in self._parents or any(path[:length] in self._paths for length in range(len(path) + 1))
            for path in paths)

    def _count(self, paths: Iterable[_HeldPath], change: int) -> None:
        for path in paths:
            for length in range(len(path) + 1):
                counts = self._paths if length == len(path) else self._parents
                if count := counts.pop(path[:length], 0) + change:
                    counts[path[:length]] = count
