"""The changes that a synchronized copy reports, and the bounded queue in which they wait for a reader."""

from __future__ import annotations

import collections
from dataclasses import dataclass, field, replace

from .._core.errors import EditRejected
from .._core.frozen import _ABSENT, _freeze
from .._core.models import JSON
from .._diffs.patches import _line_patch, _patched
from ..types import CombinedChange

_MAX_QUEUED_CHANGES = 1000
_MAX_LOST_EDITS = 100
_MAX_COMBINED_PARTS = 100


@dataclass(frozen=True)
class CopyChange:
    """A change of a synchronized copy, from its `on_change` or `changes`."""

    # The author, or None for changes that the copy or the reader has caught up on.
    agent: str | None
    # Whether the hub has accepted or rejected an edit of this copy.
    is_own: bool
    # The change of the hub's value. Each step has `path`, and may have `index`, `line`, `old` and `new`.
    patch: list[dict[str, JSON]]
    cursor: str
    # Accepted edits of this copy that the value does not show.
    lost: list[dict[str, JSON]]
    rejection: EditRejected | None
    # The parts of a document at which the merge of this change had to guess.
    combined: list[CombinedChange] = field(default_factory=list)


class _ChangeQueue:
    """The changes that one reader has yet to get. The caller locks.

    They wait with their text steps, which are much smaller than the lines that the reader gets.
    """

    def __init__(self) -> None:
        self._changes: collections.deque[CopyChange] = collections.deque()
        # The confirmed value before the oldest change.
        self._value = _ABSENT

    def __len__(self) -> int:
        return len(self._changes)

    def take(self) -> CopyChange | None:
        if not self._changes:
            return None
        change = self._changes.popleft()
        patch = _line_patch(self._value, change.patch)
        self._value = _patched(self._value, change.patch) if self._changes else _ABSENT
        return change if patch is change.patch else replace(change, patch=patch)

    def put(self, change: CopyChange, before: JSON, after: JSON) -> None:
        """`before` and `after` are the confirmed values around the change."""
        if not self._changes:
            self._value = before
        self._changes.append(change)
        if len(self._changes) >= _MAX_QUEUED_CHANGES:
            self._changes = collections.deque([_combine_changes(list(self._changes), self._value, after)])


def _combine_changes(changes: list[CopyChange], before: JSON, after: JSON) -> CopyChange:
    """Returns one change that replaces the whole value, with the newest losses and guesses and the first rejection."""
    step = {"path": ""} | {name: value for name, value in (("old", before), ("new", after)) if value is not _ABSENT}
    return CopyChange(
        agent=None, is_own=any(change.is_own for change in changes), patch=_freeze([step]), cursor=changes[-1].cursor,
        lost=[loss for change in changes for loss in change.lost][-_MAX_LOST_EDITS:],
        rejection=next((change.rejection for change in changes if change.rejection), None),
        combined=[part for change in changes for part in change.combined][-_MAX_COMBINED_PARTS:])
