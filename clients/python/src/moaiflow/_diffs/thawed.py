"""The editable lists and dicts of a draft. Each is a shallow copy that thaws a child when code first reaches it.

Code that bypasses their methods, as `heapq` does, can get a child that is still frozen. Changing that child raises
TypeError, so the change is neither lost nor visible in the copy's value.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from .._core.frozen import _disable_mutation, _FrozenDict, _FrozenList
from .._core.models import JSON

_FROZEN_TYPES = (_FrozenDict, _FrozenList)


def _thaw(value: JSON) -> JSON:
    if type(value) not in _FROZEN_TYPES:
        return value
    thawed: JSON = _ThawedDict(value) if type(value) is _FrozenDict else _ThawedList(list.copy(value))
    thawed._origin = value
    return thawed


class _ThawedDict(dict[str, JSON]):
    # The frozen container that this one was copied from.
    __slots__ = ("_origin",)

    def __getitem__(self, name: str) -> JSON:
        item = dict.__getitem__(self, name)
        if type(item) in _FROZEN_TYPES:
            item = _thaw(item)
            self[name] = item
        return item

    def __iter__(self) -> Iterator[str]:
        # With this override, `dict(x)`, `{**x}`, `x.copy()` and `x | y` get each item through `__getitem__`.
        return dict.__iter__(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)

    def get(self, name: str, default: JSON = None, /) -> JSON:
        return self[name] if name in self else default  # noqa: SIM401, because this is `get`

    def setdefault(self, name: str, default: JSON = None, /) -> JSON:
        dict.setdefault(self, name, default)
        return self[name]

    def pop(self, name: str, /, *default: JSON) -> JSON:
        self.get(name)
        return dict.pop(self, name, *default)

    def popitem(self) -> tuple[str, JSON]:
        name, item = dict.popitem(self)
        return name, _thaw(item)

    def items(self) -> Any:
        self._thaw_all()
        return dict.items(self)

    def values(self) -> Any:
        self._thaw_all()
        return dict.values(self)

    def _thaw_all(self) -> None:
        for name, item in dict.items(self):
            if type(item) in _FROZEN_TYPES:
                self[name] = _thaw(item)


class _ThawedList(list[JSON]):
    # `_is_rearranged` is set by each method that can change the list in another way than by adding to its end.
    __slots__ = ("_is_rearranged", "_origin")

    def __getitem__(self, index: Any) -> JSON:
        if isinstance(index, slice):
            return [self[each] for each in range(*index.indices(len(self)))]
        item = list.__getitem__(self, index)
        if type(item) in _FROZEN_TYPES:
            item = _thaw(item)
            list.__setitem__(self, index, item)
            self._is_rearranged = True
        return item

    def __iter__(self) -> Iterator[JSON]:
        for index, item in enumerate(list.__iter__(self)):
            yield self[index] if type(item) in _FROZEN_TYPES else item

    def __reversed__(self) -> Iterator[JSON]:
        for index in range(len(self) - 1, -1, -1):
            if index >= len(self):
                return
            yield self[index]

    def __add__(self, other: list[Any]) -> list[JSON]:
        return self.copy() + other

    def __radd__(self, _other: list[Any]) -> Any:
        # The other list does the work, because `other += self` must change it in place.
        self.copy()
        return NotImplemented

    def __mul__(self, count: Any) -> Any:
        return self.copy() * count

    def __rmul__(self, count: Any) -> Any:
        return self.copy() * count

    def __imul__(self, count: Any) -> _ThawedList:  # noqa: PYI034, because Python 3.10 has no Self
        self[:] = self.copy() * count
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (self.copy(),)

    def copy(self) -> list[JSON]:
        return list(self)

    def pop(self, index: Any = -1, /) -> JSON:
        self._is_rearranged = True
        return _thaw(list.pop(self, index))


def _rearranging(method: Callable[..., Any]) -> Callable[..., Any]:
    def call(items: _ThawedList, /, *arguments: Any, **options: Any) -> Any:
        items._is_rearranged = True
        return method(items, *arguments, **options)

    return call


for _name in ("__setitem__", "__delitem__", "clear", "insert", "remove", "reverse", "sort"):
    setattr(_ThawedList, _name, _rearranging(getattr(list, _name)))


class _ClosedDict(dict[str, JSON]):
    """The class that a thawed dict gets when its draft has ended."""

    __slots__ = ("_origin",)

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class _ClosedList(list[JSON]):
    __slots__ = ("_is_rearranged", "_origin")

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


_disable_mutation(_ClosedDict)
_disable_mutation(_ClosedList)


def _close_thawed(container: JSON) -> None:
    """Makes a later change raise TypeError, because it would no longer reach the copy."""
    container.__class__ = _ClosedDict if isinstance(container, dict) else _ClosedList
