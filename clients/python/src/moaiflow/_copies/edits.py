"""The values of a synchronized copy: the confirmed value, the pending edits, and the value that the copy shows."""

from __future__ import annotations

import collections
import contextlib
import functools

from .._core.errors import EditRejected
from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.moves import _moved_patch
from .._diffs.patches import _diff, _is_same, _LinePatch, _patched, _PatchMisfit, _Step
from ..types import Operation
from .appends import _AppendBurst, _AppendTarget
from .copy_policy import _CopyPolicy
from .held_paths import _held_paths, _HeldPath, _overlay, _PathSet
from .operations import _EMPTY_VALUES, _apply, _CopyKind, _difference
from .pending_edits import _chained_groups, _OpenDraft, _PendingEdit
from .previews import _Previews, _with_previews
from .text_runs import _APPEND_MEMORY, _TextRuns
from .value_sizes import _growth, _json_size, _SizeMeter

_MAX_PENDING_EDITS = 10_000
# The base of an operation of a stored copy that has never connected.
_NO_CURSOR = "0000000000000000-0"


class _EditLog:
    """Keeps only a few whole values for its pending edits, however many there are. The caller locks."""

    def __init__(self, key: str, kind: _CopyKind) -> None:
        self._key = key
        self.kind: _CopyKind = kind
        self._drafts: set[_OpenDraft] = set()
        self._previews = _Previews()
        self._shown = _ABSENT
        self._meter = _SizeMeter()
        self._burst: _AppendBurst | None = None
        # The value that the oldest pending patch edit began with, and the value that the newest one left.
        self._first_before = _ABSENT
        self._last_after = _ABSENT
        self.policy = _CopyPolicy()
        self.runs = _TextRuns()
        self.pending: collections.deque[_PendingEdit] = collections.deque()
        self.newest = 0
        self.confirmed = _ABSENT
        self.cursor: str | None = None
        self._first_base = _NO_CURSOR

    @property
    def value(self) -> JSON:
        return self.or_empty(self.shown)

    @property
    def shown(self) -> JSON:
        self._end_burst()
        return self._shown

    @property
    def oldest_patch_edit(self) -> _PendingEdit | None:
        return next(edit for edit in self.pending if edit.patch) if self._has_patch_edit else None

    @property
    def decided(self) -> int:
        """The edits up to this number have an outcome."""
        return self.newest - len(self.pending)

    def or_empty(self, value: JSON) -> JSON:
        return _EMPTY_VALUES[self.kind] if value is _ABSENT else value

    def diff(self, old: JSON, new: JSON) -> list[_Step]:
        return _diff(old, new, self.policy.is_typed)

    def first_lead(self, *, has_base: bool) -> list[_Step]:
        """Leads to the value that the oldest patch edit began with, from the confirmed value or an absent value."""
        return self.diff(self.confirmed if has_base else _ABSENT, self._first_before)

    def restore(self, confirmed: JSON, decided: int, pending: list[_PendingEdit], start: JSON) -> None:
        """Fills a new log from a store. `start` is the value that the oldest patch edit began with."""
        self.confirmed = confirmed
        self.pending.extend(pending)
        self.newest = decided + len(pending)
        self._previews.value = confirmed
        self._previews.held.add(path for edit in pending if not edit.patch for path in edit.paths)
        self._shown = self._with_operations(confirmed)
        for edit in pending:
            self.policy.add_texts(edit.rules or {})
        self._first_before = start
        for index, group in enumerate(_chained_groups(pending)):
            before = _patched(self._last_after, group[0].lead) if index else start
            self._last_after = _patched(before, [step for edit in group for step in edit.patch])
            if not group[0].follows_rejected:
                foreign = self.diff(before, self._previews.value) if self.kind == "document" else None
                self._previews.restore(group, foreign, self.policy)
                held = {path for edit in group if edit.preview is None for path in edit.paths}
                self._shown = self._previews.shown(_overlay(self._shown, self._last_after, held))

    def rebase_on_creation(self, cursor: str) -> None:
        """Takes the cursor at which a copy that has never connected has stored its initial value."""
        self._first_base = cursor
        for edit in self.pending:
            edit.base = cursor
        for draft in self._drafts:
            draft.base = cursor

    def _with_operations(self, confirmed: JSON) -> JSON:
        operations = [operation for edit in self.pending if not edit.patch for operation in edit.operations]
        return _apply(self.kind, self.or_empty(confirmed), operations) if operations else confirmed

    # Drafts

    def begin_draft(self) -> _OpenDraft:
        draft = _OpenDraft(self.shown, self.cursor or self._first_base, self.runs.end)
        self._drafts.add(draft)
        return draft

    def end_draft(self, draft: _OpenDraft) -> None:
        self._drafts.discard(draft)

    def make_edit(self, draft: _OpenDraft, after: JSON, now: float, step: _Step | None = None) -> _PendingEdit | None:
        """Returns None if the frozen value is unchanged. Raises TypeError or ValueError if the hub cannot accept it.

        `step` is the exact text step that leads to `after`, if the caller knows it.
        """
        edit = _PendingEdit(self.newest + 1, draft.base, now, [], [], [])
        if self.kind != "document":
            edit.operations = _difference(self.kind, self.or_empty(draft.before), after)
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
        self._check_room()
        self._end_burst()
        if self._shown is not draft.before and edit.patch:
            # Content that is not valid Unicode must raise here, also if the copy will not show it.
            _growth(draft.before, after, edit.patch)
        shown, steps = self._shown_with(edit, draft.before, after)
        self._check_size(shown, steps if self._shown is draft.before else None)
        if edit.patch:
            self._chain(edit, draft.before, after)
        preview = steps if self.kind == "document" and not edit.follows_rejected else None
        if not edit.follows_rejected:
            self._shown = shown
            self._previews.add(edit, preview, shown)
        if draft.run_end is not None and draft.run_end.is_contested:
            edit.inherit_contest()
        self.runs.note_edit(edit, shown, preview, is_typing=self.policy.is_typing(preview))
        if edit.operations:
            for other in self._drafts:
                other.changed |= self._changed_fields(edit.operations)
        self._enqueue(edit)

    def add_marked(self, edit: _PendingEdit, before: JSON, after: JSON) -> None:
        """Takes an edit of a value that the copy no longer shows."""
        self._check_room()
        self._end_burst()
        self._chain(edit, before, after)
        self._enqueue(edit)

    def _check_room(self) -> None:
        if len(self.pending) >= _MAX_PENDING_EDITS:
            raise RuntimeError(f"the copy of {self._key} has {_MAX_PENDING_EDITS} unsent edits; call flush() first")

    def _enqueue(self, edit: _PendingEdit) -> None:
        self.pending.append(edit)
        self.newest = edit.number

    @property
    def _has_patch_edit(self) -> bool:
        # All edits after a pending patch edit are patch edits.
        return bool(self.pending and self.pending[-1].patch)

    def _changed_fields(self, operations: list[Operation]) -> frozenset[_HeldPath]:
        if self.kind == "map":
            return frozenset((operation["field"],) for operation in operations)
        return frozenset([()] if self.kind == "register" else [])

    def _shown_with(self, edit: _PendingEdit, before: JSON, after: JSON) -> tuple[JSON, list[_Step] | None]:
        """Returns the shown value with the edit, and the edit's steps as they apply to the shown value, if they do."""
        if not edit.patch:
            return _apply(self.kind, self.value, edit.operations), None
        if self._shown is before:
            return after, edit.patch
        if (steps := _moved_patch(edit.patch, self.diff(before, self._shown))) is not None:
            return _patched(self._shown, steps), steps
        return _overlay(self._shown, after, edit.paths), None

    def _check_size(self, shown: JSON, steps: list[_Step] | None) -> None:
        if self.kind == "counter":
            return
        before = self._meter.size_of(self._shown)
        size = self._meter.size_of(shown) if steps is None else before + _growth(self._shown, shown, steps)
        if size > self.policy.value_bytes and size > before:
            raise ValueError(
                f"with this edit, {self._key} would have {size} bytes, but the limit is {self.policy.value_bytes}; "
                "use several keys, or raise the swarm's limits.value_bytes")
        self._meter.note(shown, size)

    def _chain(self, edit: _PendingEdit, before: JSON, after: JSON) -> None:
        if not self._has_patch_edit:
            self._first_before = before
        elif before is not self._last_after:
            edit.lead = self.diff(self._last_after, before)
        self._last_after = after

    # Bursts of appends

    def begin_burst(self, path: str, target: _AppendTarget, now: float) -> None:
        """Lets further appends follow the newest edit, which is an append, if all that is shown is previewed."""
        end = self.runs.end
        if end is not None and not self._previews.held and self.policy.is_typed(end.path):
            size = self._meter.size_of(self._shown)
            self._burst = _AppendBurst(path, target, end.held, end.offset, end.offset, size, now)

    def extend_burst(self, path: str, text: str, now: float) -> _PendingEdit | None:
        """Returns None if the append needs an ordinary edit."""
        burst = self._burst
        if burst is None or burst.given_path != path or now - burst.appended_at > _APPEND_MEMORY:
            return None
        size = burst.size + _json_size(text) - len('""')
        if size > self.policy.value_bytes:
            return None
        self._check_room()
        edit = burst.add(self.newest + 1, text, size, now)
        self._previews.append(edit, edit.patch)
        self._enqueue(edit)
        return edit

    def _end_burst(self) -> None:
        burst = self._burst
        self._burst = None
        if burst is not None and (text := "".join(burst.texts)):
            shown = _patched(self._shown, [{"path": burst.target.path, "at": burst.start, "old": "", "new": text}])
            self._shown = shown
            self._last_after = shown
            self._previews.value = shown
            self._meter.note(shown, burst.size)
            self.runs.note_burst(text, shown, burst.appended_at)

    # Outcomes

    def advance(
        self, confirmed: JSON, decided: int, rejection: dict[str, JSON] | None, patch: list[_Step] | None = None,
        now: float = 0.0,
    ) -> list[_PendingEdit]:
        """Takes a new confirmed value and the outcomes up to `decided`. Returns the edits that this has decided.

        `patch` leads to the new value from the previous one, if the caller has its exact steps.
        """
        shown = self.shown
        held = _PathSet(self._previews.held if self.runs.ends else ())
        edits = self._take_decided(decided, rejection)
        has_marked = self._mark_followers([edit for edit in edits if edit.rejection is not None or edit.is_contested])
        self.runs.note_outcomes(edits, self.pending, now)
        if self.kind in ("counter", "set"):
            self._shown = self._with_operations(confirmed)
        elif self.kind == "document" and (self.pending or self.runs.ends):
            # The hub replaces a short string as a whole if only the copy's own edits have made it a typed text.
            if patch and any("at" not in step and self.policy.is_typed(step["path"]) for step in patch):
                patch = None
            foreign = patch
            if patch is None or edits:
                foreign, confirmed = self._foreign_steps(edits, confirmed)
            moved = self._move_previews(confirmed, foreign, has_undone=has_marked)
            self._shown = self._previews.shown(shown)
            if moved != [] or held:
                compared = functools.cache(lambda: self.diff(shown, self._shown))
                self.runs.move(lambda end: compared() if moved is None or held.overlaps(end.held) else moved)
        else:
            self._previews.value = confirmed
            self._shown = self._previews.shown(shown)
        self.confirmed = confirmed
        return edits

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
                edit.line_patch = _LinePatch(self._first_before, steps, len(steps), edit.patch)
                edit.rejection._patch = edit.line_patch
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
        marked = []
        for edit in self.pending:
            if edit.patch and not edit.follows_rejected and undone.overlaps(edit.paths):
                edit.follows_rejected = True
                marked.append(edit)
                undone.add(edit.paths)
        self._previews.withdraw(marked)
        for draft in self._drafts:
            draft.undone.update(undone)
        return True

    def _foreign_steps(self, decided: list[_PendingEdit], confirmed: JSON) -> tuple[list[_Step] | None, JSON]:
        """Returns the part of an update that the accepted edits' previews do not explain, or None if they do not fit.

        Also returns the confirmed value, which shares the previews' items if it can. Later diffs then skip them.
        """
        accepted = [edit for edit in decided if edit.rejection is None]
        if not self.pending and len(accepted) == len(decided):
            return self.diff(self._previews.value, confirmed), confirmed
        try:
            expected = _with_previews(self.confirmed, accepted)
        except _PatchMisfit:
            return None, confirmed
        foreign = self.diff(expected, confirmed)
        return foreign, confirmed if foreign else expected

    def _move_previews(self, confirmed: JSON, foreign: list[_Step] | None, *, has_undone: bool) -> list[_Step] | None:
        """Returns the steps by which the previewed value has changed, or None if it had to be rebuilt."""
        previews = self._previews
        if foreign is None:
            previews.drop_all()
        moved = foreign and previews.move(foreign, self.policy)
        if moved is not None and not has_undone:
            with contextlib.suppress(_PatchMisfit):
                previews.value = _patched(previews.value, moved) if self.pending else confirmed
                return moved
        previews.rebuild(confirmed)
        return None


def _rejection_of(edit: _PendingEdit, rejection: dict[str, JSON]) -> EditRejected:
    error = EditRejected(rejection["code"], rejection["detail"], edit.operations)
    error.conflict_id = rejection.get("conflict_id")
    error.conflicts = rejection.get("conflicts", [])
    error.violations = rejection.get("violations", [])
    return error
