"""The changes that a synchronized copy reports, and the bounded queue in which they wait for a reader."""

from __future__ import annotations

import collections
from dataclasses import dataclass, field

from ._errors import EditRejected
from ._frozen import _ABSENT, _freeze
from ._models import JSON
from ._patches import _patched, _Step
from .types import CombinedChange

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
    """The changes that one reader has yet to get. The caller locks."""

    def __init__(self) -> None:
        self._changes: collections.deque[CopyChange] = collections.deque()

    def __len__(self) -> int:
        return len(self._changes)

    def take(self) -> CopyChange | None:
        return self._changes.popleft() if self._changes else None

    def put(self, change: CopyChange, confirmed: JSON) -> None:
        """`confirmed` is the value that the change leads to."""
        self._changes.append(change)
        if len(self._changes) >= _MAX_QUEUED_CHANGES:
            self._changes = collections.deque([_combine_changes(list(self._changes), confirmed)])


def _combine_changes(changes: list[CopyChange], confirmed: JSON) -> CopyChange:
    """Returns one change that replaces the whole value, with the newest losses and guesses and the first rejection."""
    undo = [_reverse_step(step) for change in reversed(changes) for step in reversed(change.patch)]
    sides = {"old": _patched(confirmed, undo), "new": confirmed}
    step = {"path": ""} | {name: value for name, value in sides.items() if value is not _ABSENT}
    return CopyChange(
        agent=None, is_own=any(change.is_own for change in changes), patch=_freeze([step]), cursor=changes[-1].cursor,
        lost=[loss for change in changes for loss in change.lost][-_MAX_LOST_EDITS:],
        rejection=next((change.rejection for change in changes if change.rejection), None),
        combined=[part for change in changes for part in change.combined][-_MAX_COMBINED_PARTS:])


def _reverse_step(step: _Step) -> _Step:
    return {{"old": "new", "new": "old"}.get(name, name): value for name, value in step.items()}
