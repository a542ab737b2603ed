"""Finds and applies exact patches between frozen values (docs/internals/CopyProtocol.md, "Patches")."""

from __future__ import annotations

import itertools
import operator
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from .._core.frozen import _ABSENT, _freeze, _FrozenDict, _FrozenList, _sort_fields
from .._core.models import JSON
from .shared_items import _copy_list, _shared_ends, _splice_list
from .text_diff import _enclosing_step, _text_differences
from .text_steps import _is_long_or_multiline, _line_step, _splice_text

_Step = dict[str, JSON]

# A plain loop compares fewer fields faster than `_distinct_indexes` does.
_FEW_FIELDS = 16


class _PatchMisfit(Exception):
    """The value does not have what a step replaces."""


def _is_same(first: JSON, second: JSON) -> bool:
    """Python considers True, 1 and 1.0 equal, but the hub does not."""
    return first is second or (first == second and _has_same_types(first, second))


def _has_same_types(first: JSON, second: JSON) -> bool:
    if first is second:
        return True
    if isinstance(first, dict):
        return all(_has_same_types(item, second[name]) for name, item in first.items())
    if isinstance(first, list):
        return all(map(_has_same_types, first, second))
    return type(first) is type(second)


def _distinct_indexes(first: Iterable[JSON], second: Iterable[JSON]) -> Iterator[int]:
    """The indexes at which two lists do not have the same object. It skips the others without running Python code."""
    are_distinct = map(operator.is_not, first, second)
    index = -1
    while True:
        try:
            index += operator.indexOf(are_distinct, True) + 1
        except ValueError:
            return
        yield index


def _changed_names(old: dict[str, JSON], new: dict[str, JSON]) -> list[str]:
    """The fields that do not have the same object in both dicts. It thaws no item of a draft's dict."""
    if len(new) > _FEW_FIELDS and (names := list(new)) == list(old):
        return [names[index] for index in _distinct_indexes(dict.values(old), dict.values(new))]
    changed = [name for name, item in dict.items(new) if old.get(name, _ABSENT) is not item]
    return changed if old.keys() <= new.keys() else [*changed, *(old.keys() - new.keys())]


def _diff(old: JSON, new: JSON, is_typed: Callable[[str], bool] | None = None, path: str = "") -> list[_Step]:
    """Its cost depends on the containers that are not shared, and not on the size of the values.

    `is_typed` tells whether the string at a path is a typed text. Without it, a text gets only one enclosing step.
    """
    if old is new:
        return []
    if isinstance(old, str) and isinstance(new, str):
        if old == new:
            return []
        if is_typed is not None and (is_typed(path) or _is_long_or_multiline(old)):
            return _text_differences(path, old, new, is_typed=is_typed(path))
        if _is_long_or_multiline(old):
            return [_enclosing_step(path, old, new)]
    elif isinstance(old, dict) and isinstance(new, dict):
        steps = []
        # The order of code points is that of UTF-8 bytes.
        for name in sorted(_changed_names(old, new)):
            steps += _diff(old.get(name, _ABSENT), new.get(name, _ABSENT), is_typed, f"{path}/{_escape_segment(name)}")
        return steps
    elif isinstance(old, list) and isinstance(new, list):
        if len(old) == len(new):
            start, end = _shared_ends(old, new)
            indexes = _distinct_indexes(old[start:len(old) - end], new[start:len(new) - end])
            return [
                step for index in (start + each for each in indexes)
                for step in _diff(old[index], new[index], is_typed, f"{path}/{index}")]
        start, old_rest, new_rest = _without_equal_ends(old, new)
        return [{"path": path, "index": start, "old": old_rest, "new": new_rest}]
    elif _is_same(old, new):
        return []
    return [{"path": path} | {name: side for name, side in (("old", old), ("new", new)) if side is not _ABSENT}]


def _without_equal_ends(old: list[JSON], new: list[JSON]) -> tuple[int, list[JSON], list[JSON]]:
    """Returns the length of the equal start, and the two rests."""
    start, end = _shared_ends(old, new)
    start += _equal_length(old, new, range(start, min(len(old), len(new))))
    most = min(len(old), len(new)) - start
    end = min(end, most)
    end += _equal_length(old, new, range(-1 - end, -1 - most, -1))
    return start, old[start:len(old) - end], new[start:len(new) - end]


def _equal_length(first: list[JSON], second: list[JSON], indexes: range) -> int:
    """The number of the indexes before the first at which the lists differ."""
    distinct = _distinct_indexes(map(first.__getitem__, indexes), map(second.__getitem__, indexes))
    different = (count for count in distinct if not _is_same(first[indexes[count]], second[indexes[count]]))
    return next(different, len(indexes))


def _escape_segment(name: str) -> str:
    return name.replace("~", "~0").replace("/", "~1")


def _path_segments(path: str) -> list[str]:
    segments = path.split("/")[1:]
    return [segment.replace("~1", "/").replace("~0", "~") for segment in segments] if "~" in path else segments


def _value_at(value: JSON, path: str) -> JSON:
    """Returns _ABSENT if the path leads nowhere."""
    for segment in _path_segments(path):
        if isinstance(value, dict):
            value = value.get(segment, _ABSENT)
        elif isinstance(value, list) and re.fullmatch("0|[1-9][0-9]*", segment):
            value = _child(value, int(segment))
        else:
            return _ABSENT
    return value


def _patched(value: JSON, patch: Sequence[_Step]) -> JSON:
    """Returns a value that shares all but the containers on the steps' paths. The steps' values must be frozen.

    Raises:
        _PatchMisfit: A step does not fit.
    """
    if not patch:
        return value
    patcher = _Patcher(value)
    for step in patch:
        patcher.apply(step)
    return patcher.finish()


def _line_patch(value: JSON, patch: list[_Step]) -> list[_Step]:
    """Returns a patch that fits `value` in the form that programs see, which has no text steps."""
    if not any("at" in step for step in patch):
        return patch
    patcher = _Patcher(value)
    steps = []
    for step in patch:
        steps.append(_line_step(patcher.text_at(step["path"]), step) if "at" in step else step)
        patcher.apply(step)
    frozen: list[_Step] = _freeze(steps)
    return frozen


def _joined_patch(value: JSON, patch: list[_Step]) -> list[_Step]:
    """Joins the consecutive steps of each text into one, so that a program sees no intermediate text."""
    if len(patch) < 2:
        return patch
    patcher = _Patcher(value)
    joined = []
    for path, group in itertools.groupby(patch, lambda step: step["path"] if "at" in step else None):
        steps = list(group)
        old = "" if path is None else patcher.text_at(path).decode()
        for step in steps:
            patcher.apply(step)
        joined += steps if path is None else [_enclosing_step(path, old, patcher.text_at(path).decode())]
    return joined


@dataclass(eq=False)
class _LinePatch:
    """Converts a patch on demand, because each key of a rejected run would otherwise hold its line twice."""

    value: JSON
    # The first `count` of these steps lead from `value` to the value that `patch` fits.
    steps: list[_Step]
    count: int
    patch: list[_Step]

    def __call__(self) -> list[_Step]:
        value = _patched(self.value, self.steps[:self.count])
        return _line_patch(value, _joined_patch(value, self.patch))

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (self(),)


class _Patcher:
    """Copies each container once, and then changes the copy in place, which no other code can see yet."""

    def __init__(self, value: JSON) -> None:
        self._root: dict[str, JSON] = {"": value}
        # By their ids, which stay unique because the containers are kept here.
        self._copies: dict[int, JSON] = {}
        self._unsorted: dict[int, dict[str, JSON]] = {}
        # The text that the latest steps have changed, which is not stored yet: its path, parent, key and bytes.
        self._text: tuple[str, JSON, Any, bytearray] | None = None

    def apply(self, step: _Step) -> None:
        if "at" in step:
            if not _splice_text(self.text_at(step["path"]), step):
                raise _PatchMisfit
            return
        parent, key = self._locate(step["path"])
        if "index" in step:
            _replace_items(self._writable(parent, key), step)
        elif _is_same(_child(parent, key), step.get("old", _ABSENT)):
            self._store(parent, key, step.get("new", _ABSENT))
        else:
            raise _PatchMisfit

    def text_at(self, path: str) -> bytearray:
        if self._text is None or self._text[0] != path:
            parent, key = self._locate(path)
            if not isinstance(text := _child(parent, key), str):
                raise _PatchMisfit
            self._text = (path, parent, key, bytearray(text, "utf-8"))
        return self._text[3]

    def finish(self) -> JSON:
        self._store_text()
        for fields in self._unsorted.values():
            _sort_fields(fields)
        return self._root.get("", _ABSENT)

    def _store_text(self) -> None:
        if self._text is not None:
            _, parent, key, text = self._text
            self._store(parent, key, text.decode())
            self._text = None

    def _locate(self, path: str) -> tuple[JSON, Any]:
        """Returns the writable parent of a path, and the path's name or index in it."""
        self._store_text()
        parent: JSON = self._root
        key: Any = ""
        for segment in _path_segments(path):
            parent = self._writable(parent, key)
            key = segment if isinstance(parent, dict) else _list_index(segment, len(parent))
        return parent, key

    def _writable(self, parent: JSON, key: Any) -> JSON:
        container = _child(parent, key)
        if id(container) not in self._copies:
            if not isinstance(container, (dict, list)):
                raise _PatchMisfit
            container = _FrozenDict(container) if isinstance(container, dict) else _copy_list(container)
            self._copies[id(container)] = container
            self._store(parent, key, container)
        return container

    def _store(self, parent: JSON, key: Any, value: JSON) -> None:
        if isinstance(parent, _FrozenList):
            _splice_list(parent, key, key + 1, [] if value is _ABSENT else [value])
        elif value is _ABSENT:
            dict.pop(parent, key, None)
        else:
            if key not in parent:
                self._unsorted[id(parent)] = parent
            dict.__setitem__(parent, key, value)


def _child(parent: JSON, key: Any) -> JSON:
    if isinstance(parent, dict):
        return parent.get(key, _ABSENT)
    return parent[key] if key < len(parent) else _ABSENT


def _list_index(segment: str, length: int) -> int:
    if not (segment.isascii() and segment.isdigit()) or int(segment) > length:
        raise _PatchMisfit
    return int(segment)


def _replace_items(items: JSON, step: _Step) -> None:
    start = step["index"]
    end = start + len(step["old"])
    if not (isinstance(items, _FrozenList) and 0 <= start <= len(items) and _is_same(items[start:end], step["old"])):
        raise _PatchMisfit
    _splice_list(items, start, end, step["new"])
