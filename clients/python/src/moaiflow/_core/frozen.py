"""Read-only lists and dicts. They compare, print and encode like plain ones, and their copies are plain."""

from __future__ import annotations

import array
from typing import Any, NoReturn

from .models import JSON

_READ_ONLY = "the value of a synchronized copy is read-only; change draft.value inside 'with copy.edit() as draft:'"
# Stands for a key, field or item that does not exist, because None is a value.
_ABSENT: JSON = object()
_LIST_MUTATORS = ("__iadd__", "__imul__", "append", "extend", "insert", "remove", "reverse", "sort")
_DICT_MUTATORS = ("__ior__", "popitem", "setdefault", "update")


def _reject_change(*_arguments: object, **_options: object) -> NoReturn:
    raise TypeError(_READ_ONLY)


class _FrozenList(list[JSON]):
    __slots__ = ("_ids",)
    # The ids of the items, once `shared_items.py` has needed them.
    _ids: array.array[int]

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


class _FrozenDict(dict[str, JSON]):
    __slots__ = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


def _disable_mutation(container: type) -> None:
    methods = _LIST_MUTATORS if issubclass(container, list) else _DICT_MUTATORS
    for name in ("__setitem__", "__delitem__", "clear", "pop", *methods):
        setattr(container, name, _reject_change)


_disable_mutation(_FrozenList)
_disable_mutation(_FrozenDict)


def _freeze(value: JSON) -> JSON:
    """Shares the parts that are frozen already."""
    if type(value) is list:
        return _FrozenList(map(_freeze, value))
    if type(value) is dict:
        return _FrozenDict({name: _freeze(item) for name, item in value.items()})
    return value


def _sort_fields(fields: dict[str, JSON]) -> None:
    """Orders a new frozen dict as the hub does, so that all copies list their fields alike."""
    items = sorted(fields.items())
    dict.clear(fields)
    dict.update(fields, items)
