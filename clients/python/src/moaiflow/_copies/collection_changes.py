"""The changes that a collection reports, and the queue in which they wait for a reader."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from .._core.errors import InvalidDocument
from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.patches import _is_same

_Row = TypeVar("_Row")


@dataclass(frozen=True)
class CollectionChange(Generic[_Row]):
    """A change of a collection's rows or misfits, from its `on_change` or `changes`."""

    # The rows that are new or different.
    rows: dict[str, _Row]
    # The keys that have left the collection's `rows`, including those that have become misfits.
    removed: list[str]
    # The misfits that are new or different.
    misfits: dict[str, InvalidDocument]
    cursor: str


class _RowVersion(NamedTuple):
    """One row as the hub has sent it, and as the program gets it. A missing row has neither."""

    json: JSON = _ABSENT
    row: Any = _ABSENT
    misfit: InvalidDocument | None = None


class _RowQueue:
    """Combines the changes that one reader has yet to get. The caller locks.

    It has at most the rows that the reader knows, and the current ones.
    """

    def __init__(self) -> None:
        # For each key, the version that the reader knows and the current one.
        self._versions: dict[str, tuple[_RowVersion, _RowVersion]] = {}
        self._cursor = ""

    def __len__(self) -> int:
        return len(self._versions)

    def put(self, changes: dict[str, tuple[_RowVersion, _RowVersion]], cursor: str) -> None:
        self._cursor = cursor
        for key, (before, after) in changes.items():
            known, _ = self._versions.pop(key, (before, after))
            if not _is_same(known.json, after.json):
                self._versions[key] = known, after

    def take_keys(self) -> list[str]:
        versions, self._versions = self._versions, {}
        return list(versions)

    def take(self) -> CollectionChange[Any] | None:
        if not self._versions:
            return None
        versions = sorted(self._versions.items())
        self._versions = {}
        return CollectionChange(
            rows={key: after.row for key, (_, after) in versions if after.row is not _ABSENT},
            removed=[key for key, (known, after) in versions if known.row is not _ABSENT and after.row is _ABSENT],
            misfits={key: after.misfit for key, (_, after) in versions if after.misfit is not None},
            cursor=self._cursor)
