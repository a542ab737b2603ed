"""The value that a map, register or document shows (docs/internals/CopyProtocol.md, "The value that a copy shows")."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field

from ._copy_policy import _CopyPolicy
from ._frozen import _ABSENT
from ._held_paths import _overlay, _PathSet
from ._models import JSON
from ._moves import _Collision, _move_past
from ._patches import _patched, _PatchMisfit, _path_segments, _Step
from ._pending_edits import _PendingEdit

# One update moves at most this many pairs of steps, which takes about a second. Then the previews are dropped.
_MAX_MOVES = 500_000


@dataclass
class _Previews:
    """The confirmed value with the previews of the pending edits, and the paths that the other edits hold."""

    value: JSON = _ABSENT
    held: _PathSet = field(default_factory=_PathSet)

    def shown(self, previous: JSON) -> JSON:
        return _overlay(self.value, previous, self.held)

    def add(self, edit: _PendingEdit, preview: list[_Step] | None, shown: JSON) -> None:
        """`preview` leads to `shown` from the value that was shown before."""
        if preview is not None and not self.held:
            edit.preview = preview
            self.value = shown
            return
        if preview is not None and not self.held.overlaps(edit.paths):
            with contextlib.suppress(_PatchMisfit):
                self.value = _patched(self.value, preview)
                edit.preview = preview
                return
        self.held.add(edit.paths)

    def restore(self, edits: list[_PendingEdit], foreign: list[_Step] | None, policy: _CopyPolicy) -> None:
        """Adds a chained group from a store. `foreign` leads from its start to `value`, if it can have previews."""
        for edit in edits:
            if foreign is None or edit.is_contested or self.held.overlaps(edit.paths):
                self.held.add(edit.paths)
            else:
                edit.preview = edit.patch
        self.move(edits, foreign or [], policy)
        self.rebuild(self.value, edits)

    def release(self, edit: _PendingEdit) -> None:
        """Lets go of the paths of an edit that is decided or about to be marked."""
        if edit.preview is None and not edit.follows_rejected:
            self.held.remove(edit.paths)

    def move(self, pending: Sequence[_PendingEdit], foreign: list[_Step], policy: _CopyPolicy) -> list[_Step] | None:
        """Moves the previews. Returns the foreign steps as they apply after them, or None if a preview was lost."""
        edits = [edit for edit in pending if edit.preview is not None]
        paths = _PathSet()
        paths.add({path for edit in edits for path in edit.paths})
        step_count = sum(len(edit.preview or ()) for edit in edits)
        moves = 0
        moved = []
        for step in foreign:
            if paths.overlaps([tuple(_path_segments(step["path"]))]):
                moves += step_count
                if moves > _MAX_MOVES:
                    self.drop(edits)
                    return None
                if rest := self._move_step(edits, step, policy):
                    moved.append(rest)
            else:
                moved.append(step)
        return moved if all(edit.preview is not None for edit in edits) else None

    def _move_step(self, edits: list[_PendingEdit], foreign: _Step | None, policy: _CopyPolicy) -> _Step | None:
        lost = _PathSet()
        for edit in edits:
            if edit.preview is None:
                continue
            if not lost.overlaps(edit.paths):
                try:
                    if foreign is not None:
                        edit.preview, foreign = _move_past(edit.preview, foreign)
                    continue
                except _Collision as collision:
                    text = collision.contested_text
                    edit.is_contested = text is not None and policy.is_typed(text)
            lost.add(edit.paths)
            self.drop([edit])
        return foreign

    def drop(self, edits: Sequence[_PendingEdit]) -> None:
        for edit in edits:
            if edit.preview is not None:
                edit.preview = None
                self.held.add(edit.paths)

    def rebuild(self, confirmed: JSON, pending: Sequence[_PendingEdit]) -> None:
        try:
            self.value = _with_previews(confirmed, pending)
        except _PatchMisfit:
            self.drop(pending)
            self.value = confirmed


def _with_previews(value: JSON, edits: Sequence[_PendingEdit]) -> JSON:
    return _patched(value, [step for edit in edits for step in edit.preview or ()])
