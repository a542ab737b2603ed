"""An immutable mapping whose changed versions are cheap."""

from __future__ import annotations

import functools
from collections.abc import Iterator, Mapping
from typing import Any, TypeVar

from .._core.frozen import _ABSENT

_Mapped = TypeVar("_Mapped")


class _RowMap(Mapping[str, _Mapped]):
    """Iterates in the byte order of its keys. Versions share a base, so a change costs O(sqrt(n)) on average."""

    def __init__(self, base: dict[str, _Mapped], recent: dict[str, Any] | None = None, size: int | None = None) -> None:
        self._base = base
        # The differences from the base. _ABSENT hides a key.
        self._recent = recent or {}
        self._size = len(base) if size is None else size

    def __getitem__(self, key: str) -> _Mapped:
        item: _Mapped = self._recent[key] if key in self._recent else self._base[key]
        if item is _ABSENT:
            raise KeyError(key)
        return item

    def __len__(self) -> int:
        return self._size

    def __iter__(self) -> Iterator[str]:
        return iter(self._keys)

    def __repr__(self) -> str:
        return repr(dict(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)

    @functools.cached_property
    def _keys(self) -> list[str]:
        return sorted(_overlaid(self._base, self._recent))

    def _updated(self, changes: dict[str, Any]) -> _RowMap[_Mapped]:
        """_ABSENT removes a key."""
        changes = {key: item for key, item in changes.items() if item is not _ABSENT or key in self}
        if not changes:
            return self
        recent = self._recent | changes
        if len(recent) ** 2 > len(self._base):
            return _RowMap(_overlaid(self._base, recent))
        growth = sum((item is not _ABSENT) - (key in self) for key, item in changes.items())
        return _RowMap(self._base, recent, self._size + growth)


def _overlaid(base: dict[str, _Mapped], recent: dict[str, Any]) -> dict[str, _Mapped]:
    merged = base | recent
    for key, item in recent.items():
        if item is _ABSENT:
            del merged[key]
    return merged
