"""The value that a map, register or document shows (docs/internals/CopyProtocol.md, "The value that a copy shows")."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Iterable, Sequence

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.moves import _Collision, _move_past
from .._diffs.patches import _patched, _PatchMisfit, _path_segments, _Step
from .copy_policy import _CopyPolicy
from .held_paths import _HeldPath, _overlay, _PathSet
from .pending_edits import _ListPlace, _PendingEdit

# One update moves at most this many pairs of steps, which takes about a second. Then the previews are dropped.
_MAX_MOVES = 500_000


class _Stretch:
    """Consecutive previews that hold the same paths.

    If they only insert into a list, each directly after the previous, they have a place, and move as one step.
    """

    __slots__ = ("_end", "_place", "edits", "paths", "step_count")

    def __init__(self, paths: frozenset[_HeldPath], first: list[_Step]) -> None:
        self.edits: collections.deque[_PendingEdit] = collections.deque()
        self.paths = paths
        self._place = _ListPlace(first[0]["path"], first[0]["index"]) if _is_insertion(first) else None
        # The index after the last inserted item, counted from the place.
        self._end = 0
        # The steps that a foreign step has to pass.
        self.step_count = 0 if self._place is None else 1

    def add(self, edit: _PendingEdit, preview: list[_Step]) -> bool:
        """Returns whether the edit belongs to the stretch."""
        place = self._place
        step = preview[0]
        if edit.paths != self.paths or _is_insertion(preview) != (place is not None):
            return False
        if place is None:
            edit.preview = preview
            self.step_count += len(preview)
        elif step["path"] == place.path and step["index"] == place.index + self._end:
            edit.preview_at(place, step)
            self._end += len(step["new"])
        else:
            return False
        self.edits.append(edit)
        return True

    def remove_first(self) -> None:
        edit = self.edits.popleft()
        # The preview no longer moves with the place.
        edit.preview = preview = edit.preview or []
        if self._place is None:
            self.step_count -= len(preview)

    def move_past(self, foreign: _Step | None, policy: _CopyPolicy) -> tuple[_Step | None, list[_PendingEdit]]:
        """Returns the step as it applies after the remaining previews, and the edits that a collision has removed."""
        index = 0
        try:
            if self._place is not None and foreign is not None:
                return self._move_place(self._place, foreign), []
            for edit in self.edits:
                if foreign is None:
                    break
                edit.preview, foreign = _move_past(edit.preview or (), foreign)
                index += 1
        except _Collision as collision:
            text = collision.contested_text
            self.edits[index].is_contested = text is not None and policy.is_typed(text)
            lost = [self.edits.pop() for _ in range(index, len(self.edits))]
            self.step_count = sum(len(edit.preview or ()) for edit in self.edits)
            return foreign, lost
        return foreign, []

    def _move_place(self, place: _ListPlace, foreign: _Step) -> _Step | None:
        (first,) = self.edits[0].preview or []
        # A move needs only the number of the inserted items.
        (moved,), rest = _move_past([first | {"new": range(first["index"], place.index + self._end)}], foreign)
        place.path = moved["path"]
        place.index += moved["index"] - first["index"]
        return rest


class _Previews:
    """The confirmed value with the previews of the pending edits, and the paths that the other edits hold.

    An update visits only the edits with previews, and only if it touches one of their paths.
    """

    def __init__(self) -> None:
        self.value: JSON = _ABSENT
        self.held = _PathSet()
        self._stretches: collections.deque[_Stretch] = collections.deque()
        self._previewed = _PathSet()

    def shown(self, previous: JSON) -> JSON:
        return _overlay(self.value, previous, self.held)

    def add(self, edit: _PendingEdit, preview: list[_Step] | None, shown: JSON) -> None:
        """`preview` leads to `shown` from the value that was shown before."""
        if preview is not None and not self.held:
            self.append(edit, preview)
            self.value = shown
            return
        if preview is not None and not self.held.overlaps(edit.paths):
            with contextlib.suppress(_PatchMisfit):
                self.value = _patched(self.value, preview)
                self.append(edit, preview)
                return
        self.held.add(edit.paths)

    def restore(self, edits: list[_PendingEdit], foreign: list[_Step] | None, policy: _CopyPolicy) -> None:
        """Adds a chained group from a store. `foreign` leads from its start to `value`, if it can have previews."""
        group = _Previews()
        group.held = self.held
        for edit in edits:
            if foreign is None or edit.is_contested or self.held.overlaps(edit.paths):
                self.held.add(edit.paths)
            else:
                group.append(edit, edit.patch)
        group.move(foreign or [], policy)
        group.rebuild(self.value)
        self.value = group.value
        self._append_all(edits)

    def release(self, edit: _PendingEdit) -> None:
        """Takes the oldest pending edit once it is decided. The edit keeps its preview."""
        if edit.preview is not None:
            self._stretches[0].remove_first()
            if not self._stretches[0].edits:
                self._previewed.remove(self._stretches.popleft().paths)
        elif not edit.follows_rejected:
            self.held.remove(edit.paths)

    def withdraw(self, edits: Sequence[_PendingEdit]) -> None:
        """Takes the previews and the paths from edits that have just been marked."""
        for edit in edits:
            if edit.preview is None:
                self.held.remove(edit.paths)
            edit.preview = None
        self._append_all(self._take_all())

    def move(self, foreign: list[_Step], policy: _CopyPolicy) -> list[_Step] | None:
        """Moves the previews. Returns the foreign steps as they apply after them, or None if a preview was lost."""
        moves = 0
        moved = []
        has_lost = False
        for step in foreign:
            rest: _Step | None = step
            if self._previewed.overlaps([tuple(_path_segments(step["path"]))]):
                moves += sum(stretch.step_count for stretch in self._stretches)
                if moves > _MAX_MOVES:
                    self.drop_all()
                    return None
                rest, lost = self._move_step(step, policy)
                has_lost = has_lost or bool(lost)
            if rest is not None:
                moved.append(rest)
        return None if has_lost else moved

    def _move_step(self, foreign: _Step | None, policy: _CopyPolicy) -> tuple[_Step | None, _PathSet]:
        """Also returns the paths of the edits that have lost their previews."""
        lost_paths = _PathSet()
        for stretch in self._stretches:
            if lost_paths.overlaps(stretch.paths):
                lost = list(stretch.edits)
                stretch.edits.clear()
            else:
                foreign, lost = stretch.move_past(foreign, policy)
            if lost:
                lost_paths.add(stretch.paths)
                self._drop(lost)
            if not stretch.edits:
                self._previewed.remove(stretch.paths)
        if lost_paths:
            self._stretches = collections.deque(stretch for stretch in self._stretches if stretch.edits)
        return foreign, lost_paths

    def drop_all(self) -> None:
        self._drop(self._take_all())

    def rebuild(self, confirmed: JSON) -> None:
        try:
            self.value = _with_previews(confirmed, [edit for stretch in self._stretches for edit in stretch.edits])
        except _PatchMisfit:
            self.drop_all()
            self.value = confirmed

    def append(self, edit: _PendingEdit, preview: list[_Step]) -> None:
        """Gives the newest edit its preview. The caller updates `value`."""
        if not (self._stretches and self._stretches[-1].add(edit, preview)):
            self._stretches.append(_Stretch(edit.paths, preview))
            self._stretches[-1].add(edit, preview)
            self._previewed.add(edit.paths)

    def _append_all(self, edits: Iterable[_PendingEdit]) -> None:
        for edit in edits:
            if (preview := edit.preview) is not None:
                self.append(edit, preview)

    def _take_all(self) -> list[_PendingEdit]:
        edits = [edit for stretch in self._stretches for edit in stretch.edits]
        self._stretches.clear()
        self._previewed = _PathSet()
        return edits

    def _drop(self, edits: Iterable[_PendingEdit]) -> None:
        for edit in edits:
            edit.preview = None
            self.held.add(edit.paths)


def _is_insertion(patch: list[_Step]) -> bool:
    return len(patch) == 1 and "index" in patch[0] and not patch[0]["old"]


def _with_previews(value: JSON, edits: Sequence[_PendingEdit]) -> JSON:
    """Joins consecutive insertions into a list, so that they change it only once."""
    steps: list[_Step] = []
    joined: _Step | None = None
    for preview in filter(None, (edit.preview for edit in edits)):
        step = preview[0]
        if not _is_insertion(preview):
            joined = None
            steps += preview
        elif joined and (step["path"], step["index"]) == (joined["path"], joined["index"] + len(joined["new"])):
            joined["new"] += step["new"]
        else:
            joined = step | {"new": list(step["new"])}
            steps.append(joined)
    return _patched(value, steps)
