"""Read-only lists and dicts. They compare, print and encode like plain ones, and their copies are plain."""

from __future__ import annotations

from typing import Any, NoReturn

from ._models import JSON

_READ_ONLY = "the value of a synchronized copy is read-only; change draft.value inside 'with copy.edit() as draft:'"


def _reject_change(*_arguments: object, **_options: object) -> NoReturn:
    raise TypeError(_READ_ONLY)


class _FrozenList(list[JSON]):
    __slots__ = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


class _FrozenDict(dict[str, JSON]):
    __slots__ = ()

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


def _disable_mutation(container: type, *methods: str) -> None:
    for name in ("__setitem__", "__delitem__", "clear", "pop", *methods):
        setattr(container, name, _reject_change)


_disable_mutation(_FrozenList, "__iadd__", "__imul__", "append", "extend", "insert", "remove", "reverse", "sort")
_disable_mutation(_FrozenDict, "__ior__", "popitem", "setdefault", "update")


def _freeze(value: JSON) -> JSON:
    """Shares the parts that are frozen already."""
    if type(value) is list:
        return _FrozenList(map(_freeze, value))
    if type(value) is dict:
        return _FrozenDict({name: _freeze(item) for name, item in value.items()})
    return value


def _thaw(value: JSON) -> JSON:
    if isinstance(value, list):
        return [_thaw(item) for item in value]
    if isinstance(value, dict):
        return {name: _thaw(item) for name, item in value.items()}
    return value
