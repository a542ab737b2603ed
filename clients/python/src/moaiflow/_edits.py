"""The values of a synchronized copy: the confirmed value, the pending edits, and the value that the copy shows."""

from __future__ import annotations

import collections
import contextlib
from dataclasses import dataclass, field

from ._encoding import _encode_json
from ._errors import EditRejected
from ._frozen import _ABSENT
from ._held_paths import _held_paths, _HeldPath, _overlay, _PathSet
from ._models import JSON
from ._operations import _EMPTY_VALUES, _apply, _CopyKind, _difference
from ._patches import _diff, _is_same, _patched, _PatchMisfit, _Step
from .types import Operation

_MAX_PENDING_EDITS = 10_000
_MAX_VALUE_BYTES = 512 << 10


@dataclass(eq=False)
class _OpenDraft:
    """The value and cursor that a draft began with, and what has happened since then."""

    before: JSON
    base: str | None
    # The fields of a map, or the whole of a register, that other edits of the copy have changed.
    changed: _PathSet = field(default_factory=_PathSet)
    # The paths of the edits that were rejected or marked.
    undone: _PathSet = field(default_factory=_PathSet)


@dataclass(eq=False, slots=True)
class _PendingEdit:
    """It is sent as its patch if it has one, and otherwise as its operations."""

    number: int
    # The cursor at which the draft began, and the monotonic time at which it ended.
    base: str | None
    made_at: float
    operations: list[Operation]
    patch: list[_Step] = field(default_factory=list)
    # Leads from the value that the previous patch edit left to the value that this draft began with.
    lead: list[_Step] = field(default_factory=list)
    paths: frozenset[_HeldPath] = frozenset()
    follows_rejected: bool = False


class _EditLog:
    """Keeps only two whole values for its pending edits, however many there are. The caller locks."""

    def __init__(self, key: str, kind: _CopyKind) -> None:
        self._key = key
        self._kind: _CopyKind = kind
        self._drafts: set[_OpenDraft] = set()
        # The number of pending edits that hold each path.
        self._held: collections.Counter[_HeldPath] = collections.Counter()
        self._shown = _ABSENT
        # The value that the oldest pending patch edit began with, and the value that the newest one left.
        self._first_before = _ABSENT
        self._last_after = _ABSENT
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

    def first_lead(self, *, has_base: bool) -> list[_Step]:
        """Leads to the value that the oldest patch edit began with, from the confirmed value or an absent value."""
        return _diff(self.confirmed if has_base else _ABSENT, self._first_before)

    # Drafts

    def begin_draft(self) -> _OpenDraft:
        draft = _OpenDraft(self._shown, self.cursor)
        self._drafts.add(draft)
        return draft

    def end_draft(self, draft: _OpenDraft) -> None:
        self._drafts.discard(draft)

    def add(self, edit: _PendingEdit, draft: _OpenDraft, after: JSON) -> None:
        """Takes the result and the arguments of `make_edit`."""
        if len(self.pending) >= _MAX_PENDING_EDITS:
            raise RuntimeError(f"the copy of {self._key} has {_MAX_PENDING_EDITS} unsent edits; call flush() first")
        if edit.patch:
            self._chain(edit, draft.before, after)
        if not edit.follows_rejected:
            self._held.update(edit.paths)
            self._shown = self._shown_with(edit, draft.before, after)
        if fields := self._changed_fields(edit.operations):
            for other in self._drafts:
                other.changed.add(fields)
        self.pending.append(edit)
        self.newest = edit.number

    def make_edit(self, draft: _OpenDraft, after: JSON, now: float) -> _PendingEdit | None:
        """Returns None if the frozen value is unchanged. Raises TypeError or ValueError if the hub cannot accept it."""
        before = self.or_empty(draft.before)
        edit = _PendingEdit(self.newest + 1, draft.base, now, [])
        if self._kind != "document":
            edit.operations = _difference(self._kind, before, after)
            edit.paths = self._changed_fields(edit.operations)
            if not edit.operations:
                return None
            _check_size([part for operation in edit.operations for name, part in operation.items() if name != "op"])
            if not (self._has_patch_edit or draft.changed.overlaps(edit.paths)):
                return edit
        elif draft.before is _ABSENT and _is_same(before, after):
            return None
        edit.patch = _diff(draft.before, after)
        _check_size([step.get("new") for step in edit.patch])
        # A name that is not valid Unicode must raise here, and not when the edit is sent.
        _encode_json([step["path"] for step in edit.patch])
        edit.paths = _held_paths(draft.before, edit.patch)
        edit.follows_rejected = draft.undone.overlaps(edit.paths)
        return edit if edit.patch else None

    @property
    def _has_patch_edit(self) -> bool:
        # All edits after a pending patch edit are patch edits.
        return bool(self.pending and self.pending[-1].patch)

    def _changed_fields(self, operations: list[Operation]) -> frozenset[_HeldPath]:
        if self._kind == "map":
            return frozenset((operation["field"],) for operation in operations)
        return frozenset([()] if self._kind == "register" else [])

    def _chain(self, edit: _PendingEdit, before: JSON, after: JSON) -> None:
        if self._has_patch_edit:
            edit.lead = _diff(self._last_after, before)
        else:
            self._first_before = before
        self._last_after = after

    def _shown_with(self, edit: _PendingEdit, before: JSON, after: JSON) -> JSON:
        if not edit.patch:
            return _apply(self._kind, self.value, edit.operations)
        if self._shown is before:
            return after
        with contextlib.suppress(_PatchMisfit):
            return _patched(self._shown, edit.patch)
        return _overlay(self._shown, after, edit.paths)

    # Outcomes

    def advance(self, confirmed: JSON, decided: int, rejection: dict[str, JSON] | None) -> dict[int, EditRejected]:
        """Takes a new confirmed value and the outcomes up to `decided`. Returns the rejections by their numbers."""
        rejected: list[_PendingEdit] = []
        while self.pending and self.pending[0].number <= decided:
            edit = self._take_oldest()
            if rejection is not None and rejection["first"] <= edit.number <= rejection["n"]:
                rejected.append(edit)
        if rejected:
            self._mark_followers(rejected)
        self.confirmed = confirmed
        if self.pending and self._kind in ("counter", "set"):
            operations = [operation for edit in self.pending for operation in edit.operations]
            self._shown = _apply(self._kind, self.or_empty(confirmed), operations)
        else:
            self._shown = _overlay(confirmed, self._shown, self._held)
        return {edit.number: _rejection_of(edit, rejection or {}) for edit in rejected}

    def _take_oldest(self) -> _PendingEdit:
        edit = self.pending.popleft()
        self._release_paths(edit)
        if not self.pending:
            self._first_before = _ABSENT
            self._last_after = _ABSENT
        elif edit.patch:
            self._first_before = _patched(self._first_before, [*edit.patch, *self.pending[0].lead])
        return edit

    def _release_paths(self, edit: _PendingEdit) -> None:
        for path in () if edit.follows_rejected else edit.paths:
            self._held[path] -= 1
            if not self._held[path]:
                del self._held[path]

    def _mark_followers(self, rejected: list[_PendingEdit]) -> None:
        # The edits that build on a marked edit were marked with it. Later edits never saw it.
        paths = {path for edit in rejected if not edit.follows_rejected for path in edit.paths}
        if not paths:
            return
        undone = _PathSet()
        undone.add(paths)
        for edit in self.pending:
            if edit.patch and not edit.follows_rejected and undone.overlaps(edit.paths):
                self._release_paths(edit)
                edit.follows_rejected = True
                undone.add(edit.paths)
                paths |= edit.paths
        for draft in self._drafts:
            draft.undone.add(paths)


def _check_size(values: list[JSON]) -> None:
    if (size := len(_encode_json(values)) - 2) > _MAX_VALUE_BYTES:
        raise ValueError(f"the edit has {size} bytes, but the limit is {_MAX_VALUE_BYTES}; use several keys")


def _rejection_of(edit: _PendingEdit, rejection: dict[str, JSON]) -> EditRejected:
    error = EditRejected(rejection["code"], rejection["detail"], edit.operations)
    error.patch = edit.patch
    error.conflict_id = rejection.get("conflict_id")
    error.conflicts = rejection.get("conflicts", [])
    error.violations = rejection.get("violations", [])
    return error
