"""Finds the items that two long frozen lists share, without visiting them.

A list keeps the ids of its items in an array, which its changed copies inherit. Comparing two such arrays is about 100
times as fast as comparing the items one by one.
"""

from __future__ import annotations

import array
import bisect

from .._core.frozen import _FrozenList
from .._core.models import JSON

# Visiting fewer items is faster than keeping their ids.
_FEW_ITEMS = 128


def _copy_list(items: list[JSON]) -> _FrozenList:
    """Change the copy only with `_splice_list`, and only until other code can see it."""
    # Python copies a subclass item by item, which takes longer than two copies of a plain list.
    copy = _FrozenList(list.copy(items))
    if (ids := _item_ids(items)) is not None:
        copy._ids = ids[:]
    return copy


def _splice_list(items: _FrozenList, start: int, end: int, new: list[JSON]) -> None:
    list.__setitem__(items, slice(start, end), new)
    if (ids := getattr(items, "_ids", None)) is not None:
        ids[start:end] = array.array("Q", map(id, new))


def _shared_ends(old: list[JSON], new: list[JSON]) -> tuple[int, int]:
    """Lower bounds for the numbers of identical items at the start and at the end. The two ranges can overlap."""
    old_ids = _item_ids(old)
    new_ids = _item_ids(new)
    if old_ids is None or new_ids is None:
        return 0, 0
    whole = old_ids.tobytes()
    other = memoryview(new_ids)
    counts = range(1, min(len(old), len(new)) + 1)
    if whole.startswith(other[:len(counts)]):
        return len(counts), 0
    return (
        bisect.bisect(counts, False, key=lambda count: not whole.startswith(other[:count])),
        bisect.bisect(counts, False, key=lambda count: not whole.endswith(other[-count:])))


def _item_ids(items: list[JSON]) -> array.array[int] | None:
    if type(items) is not _FrozenList or len(items) <= _FEW_ITEMS:
        return None
    if not hasattr(items, "_ids"):
        items._ids = array.array("Q", map(id, items))
    return items._ids
