"""The values of a synchronized copy: the confirmed value, the pending edits, and the value that the copy shows."""

from __future__ import annotations

import collections
import contextlib

from ._copy_policy import _CopyPolicy
from ._errors import EditRejected, _EditTooLarge
from ._frozen import _ABSENT
from ._held_paths import _held_paths, _HeldPath, _overlay, _PathSet
from ._models import JSON
from ._moves import _moved_patch
from ._operations import _EMPTY_VALUES, _apply, _CopyKind, _difference
from ._patches import _diff, _is_same, _patched, _PatchMisfit, _ReleasedPatch, _Step
from ._pending_edits import _OpenDraft, _PendingEdit, _RunEnd
from ._previews import _Previews, _with_previews
from ._text_steps import _utf8_length
from ._value_sizes import _growth, _SizeMeter
from .types import Operation

_MAX_PENDING_EDITS = 10_000


class _EditLog:
    """Keeps only a few whole values for its pending edits, however many there are. The caller locks."""

    def __init__(self, key: str, kind: _CopyKind) -> None:
        self._key = key
        self._kind: _CopyKind = kind
        self._drafts: set[_OpenDraft] = set()
        self._previews = _Previews()
        self._shown = _ABSENT
        self._meter = _SizeMeter()
        self._run_end: _RunEnd | None = None
        # The value that the oldest pending patch edit began with, and the value that the newest one left.
        self._first_before = _ABSENT
        self._last_after = _ABSENT
        self.policy = _CopyPolicy()
        self.pending: collections.deque[_PendingEdit] = collections.deque()
        self.newest = 0
        self.confirmed = _ABSENT
        self.cursor: str | None = None

    @property
    def value(self) -> JSON:
        return self.or_empty(self._shown)

    @property
    def decided(self) -> int:
        """The edits up to this number have an outcome."""
        return self.newest - len(self.pending)

    def or_empty(self, value: JSON) -> JSON:
        return _EMPTY_VALUES[self._kind] if value is _ABSENT else value

    def diff(self, old: JSON, new: JSON) -> list[_Step]:
        return _diff(old, new, self.policy.is_typed)

    def first_lead(self, *, has_base: bool) -> list[_Step]:
        """Leads to the value that the oldest patch edit began with, from the confirmed value or an absent value."""
        return self.diff(self.confirmed if has_base else _ABSENT, self._first_before)

    # Drafts

    def begin_draft(self) -> _OpenDraft:
        draft = _OpenDraft(self._shown, self.cursor, self._run_end)
        self._drafts.add(draft)
        return draft

    def end_draft(self, draft: _OpenDraft) -> None:
        self._drafts.discard(draft)

    def make_edit(self, draft: _OpenDraft, after: JSON, now: float, step: _Step | None = None) -> _PendingEdit | None:
        """Returns None if the frozen value is unchanged. Raises TypeError or ValueError if the hub cannot accept it.

        `step` is the exact text step that leads to `after`, if the caller knows it.
        """
        edit = _PendingEdit(self.newest + 1, draft.base, now, [], [], [])
        if self._kind != "document":
            edit.operations = _difference(self._kind, self.or_empty(draft.before), after)
            edit.paths = self._changed_fields(edit.operations)
            if not edit.operations:
                return None
            if not (self._has_patch_edit or draft.changed & edit.paths):
                return edit
        elif draft.before is _ABSENT and _is_same(self.or_empty(draft.before), after):
            return None
        edit.patch = self.diff(draft.before, after) if step is None else [step]
        if not edit.patch:
            return None
        if draft.run_end is not None and draft.run_end.is_continued_by(edit.patch):
            edit.continues_run = True
            edit.paths = draft.run_end.held
            if self.policy.is_typed(draft.run_end.path):
                edit.patch[0]["continues"] = True
        else:
            edit.paths = _held_paths(draft.before, edit.patch)
        edit.follows_rejected = bool(draft.undone) and _PathSet(draft.undone).overlaps(edit.paths)
        return edit

    def add(self, edit: _PendingEdit, draft: _OpenDraft, after: JSON) -> None:
        """Takes the result and the arguments of `make_edit`. Raises ValueError if the value would be too large."""
        if len(self.pending) >= _MAX_PENDING_EDITS:
            raise RuntimeError(f"the copy of {self._key} has {_MAX_PENDING_EDITS} unsent edits; call flush() first")
        if self._shown is not draft.before and edit.patch:
            # Content that is not valid Unicode must raise here, also if the copy will not show it.
            _growth(draft.before, after, edit.patch)
        shown, steps = self._shown_with(edit, draft.before, after)
        self._check_size(edit, draft.before, shown, steps if self._shown is draft.before else None)
        if edit.patch:
            self._chain(edit, draft.before, after)
        self._run_end = None
        if not edit.follows_rejected:
            self._show(edit, shown, steps if self._kind == "document" else None)
        if edit.operations:
            for other in self._drafts:
                other.changed |= self._changed_fields(edit.operations)
        self.pending.append(edit)
        self.newest = edit.number

    @property
    def _has_patch_edit(self) -> bool:
        # All edits after a pending patch edit are patch edits.
        return bool(self.pending and self.pending[-1].patch)

    def _changed_fields(self, operations: list[Operation]) -> frozenset[_HeldPath]:
        if self._kind == "map":
            return frozenset((operation["field"],) for operation in operations)
        return frozenset([()] if self._kind == "register" else [])

    def _shown_with(self, edit: _PendingEdit, before: JSON, after: JSON) -> tuple[JSON, list[_Step] | None]:
        """Returns the shown value with the edit, and the edit's steps as they apply to the shown value, if they do."""
        if not edit.patch:
            return _apply(self._kind, self.value, edit.operations), None
        if self._shown is before:
            return after, edit.patch
        if (steps := _moved_patch(edit.patch, self.diff(before, self._shown))) is not None:
            return _patched(self._shown, steps), steps
        return _overlay(self._shown, after, edit.paths), None

    def _check_size(self, edit: _PendingEdit, began: JSON, shown: JSON, steps: list[_Step] | None) -> None:
        if self._kind == "counter":
            return
        before = self._meter.size_of(self._shown)
        size = self._meter.size_of(shown) if steps is None else before + _growth(self._shown, shown, steps)
        if size > self.policy.value_bytes and size > before:
            error = _EditTooLarge(
                f"with this edit, {self._key} would have {size} bytes, but the limit is {self.policy.value_bytes}; "
                "use several keys, or raise the swarm's limits.value_bytes")
            error.operations = edit.operations
            error._patch = _ReleasedPatch(began, [], 0, edit.patch)
            raise error
        self._meter.note(shown, size)

    def _chain(self, edit: _PendingEdit, before: JSON, after: JSON) -> None:
        if not self._has_patch_edit:
            self._first_before = before
        elif before is not self._last_after:
            edit.lead = self.diff(self._last_after, before)
        self._last_after = after

    def _show(self, edit: _PendingEdit, shown: JSON, preview: list[_Step] | None) -> None:
        self._shown = shown
        self._previews.add(edit, preview, shown)
        if preview is not None and len(preview) == 1 and "at" in (step := preview[0]):
            self._run_end = _RunEnd(step["path"], step["at"] + _utf8_length(step["new"]), edit.paths)

    # Outcomes

    def advance(
        self, confirmed: JSON, decided: int, rejection: dict[str, JSON] | None, patch: list[_Step] | None = None
    ) -> dict[int, EditRejected]:
        """Takes a new confirmed value and the outcomes up to `decided`. Returns the rejections by their numbers.

        `patch` leads to the new value from the previous one, if the caller has it.
        """
        was_run_held = self._is_run_held
        edits = self._take_decided(decided, rejection)
        rejections = {edit.number: edit.rejection for edit in edits if edit.rejection is not None}
        has_marked = self._mark_followers([edit for edit in edits if edit.rejection is not None or edit.is_contested])
        shown = self._shown
        if self._kind in ("counter", "set"):
            operations = [operation for edit in self.pending for operation in edit.operations]
            self._shown = _apply(self._kind, self.or_empty(confirmed), operations) if operations else confirmed
        elif self._kind == "document" and (self.pending or self._run_end is not None):
            foreign = patch if patch is not None and not edits else self._foreign_steps(edits, confirmed)
            moved = self._move_previews(confirmed, foreign, has_undone=has_marked)
            self._shown = self._previews.shown(shown)
            if self._run_end is not None:
                is_exact = moved is not None and not (was_run_held or self._is_run_held)
                self._run_end = self._run_end.moved(moved or [] if is_exact else self.diff(shown, self._shown))
        else:
            self._previews.value = confirmed
            self._shown = self._previews.shown(shown)
        self.confirmed = confirmed
        return rejections

    @property
    def _is_run_held(self) -> bool:
        return self._run_end is not None and self._previews.held.overlaps(self._run_end.held)

    def _take_decided(self, decided: int, rejection: dict[str, JSON] | None) -> list[_PendingEdit]:
        edits: list[_PendingEdit] = []
        # They lead from the value that the first of the edits began with to the value that the next one began with.
        steps: list[_Step] = []
        while self.pending and self.pending[0].number <= decided:
            edit = self.pending.popleft()
            edits.append(edit)
            self._previews.release(edit)
            if rejection is not None and rejection["first"] <= edit.number <= rejection["n"]:
                edit.rejection = _rejection_of(edit, rejection)
                edit.rejection._patch = _ReleasedPatch(self._first_before, steps, len(steps), edit.patch)
            edit.is_decided = True
            if edit.patch and self.pending:
                steps += edit.patch
                steps += self.pending[0].lead
        if self.pending:
            self._first_before = _patched(self._first_before, steps)
        else:
            self._first_before = self._last_after = _ABSENT
        return edits

    def _mark_followers(self, undone_edits: list[_PendingEdit]) -> bool:
        """Returns whether any of the edits was shown."""
        # The edits that build on a marked edit were marked with it. Later edits never saw it.
        undone = _PathSet({path for edit in undone_edits if not edit.follows_rejected for path in edit.paths})
        if not undone:
            return False
        for edit in self.pending:
            if edit.patch and not edit.follows_rejected and undone.overlaps(edit.paths):
                self._previews.release(edit)
                edit.follows_rejected = True
                edit.preview = None
                undone.add(edit.paths)
        for draft in self._drafts:
            draft.undone.update(undone)
        return True

    def _foreign_steps(self, decided: list[_PendingEdit], confirmed: JSON) -> list[_Step] | None:
        """The part of an update that the accepted edits' previews do not explain, or None if they do not fit."""
        accepted = [edit for edit in decided if edit.rejection is None]
        if not self.pending and len(accepted) == len(decided):
            return self.diff(self._previews.value, confirmed)
        try:
            return self.diff(_with_previews(self.confirmed, accepted), confirmed)
        except _PatchMisfit:
            return None

    def _move_previews(self, confirmed: JSON, foreign: list[_Step] | None, *, has_undone: bool) -> list[_Step] | None:
        """Returns the steps by which the previewed value has changed, or None if it had to be rebuilt."""
        previews = self._previews
        if foreign is None:
            previews.drop(self.pending)
        moved = foreign and previews.move(self.pending, foreign, self.policy)
        if moved is not None and not has_undone:
            with contextlib.suppress(_PatchMisfit):
                previews.value = _patched(previews.value, moved) if self.pending else confirmed
                return moved
        previews.rebuild(confirmed, self.pending)
        return None


def _rejection_of(edit: _PendingEdit, rejection: dict[str, JSON]) -> EditRejected:
    error = EditRejected(rejection["code"], rejection["detail"], edit.operations)
    error.conflict_id = rejection.get("conflict_id")
    error.conflicts = rejection.get("conflicts", [])
    error.violations = rejection.get("violations", [])
    return error
