"""Where a copy is typing and appending (docs/internals/CopyProtocol.md, "Runs" and "Typing")."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from .._core.models import JSON
from .._diffs.patches import _Step, _value_at
from .._diffs.text_diff import _text_differences
from .._diffs.text_steps import _utf8_length
from .held_paths import _HeldPath, _PathSet
from .pending_edits import _PendingEdit, _RunEnd

_MAX_APPEND_ENDS = 64
# The seconds after which an append starts a new run, and after which a run is no longer refused.
_APPEND_MEMORY = 10.0
_REFUSAL_MEMORY = 2.0


@dataclass(slots=True)
class _LatestRun:
    first_edit: int
    path: str
    held: frozenset[_HeldPath]
    # The value that the run's last edit left, and the range that the run has added to its text.
    after: JSON
    start: int
    end: int
    refused_until: float = -math.inf

    def has_place(self, offset: int, shown: JSON) -> bool:
        old = _value_at(self.after, self.path)
        new = _value_at(shown, self.path)
        start = self.start
        end = self.end
        # If nothing differs there, the conflict has been settled for this run.
        differs = False
        for step in _text_differences(self.path, old, new, is_typed=True) if old != new else ():
            old_end = step["at"] + _utf8_length(step["old"])
            growth = step["at"] + _utf8_length(step["new"]) - old_end
            if step["at"] <= end:
                differs = differs or old_end >= start
                start = start + growth if old_end < start else min(start, step["at"])
                end = max(end, old_end) + growth
        return differs and start <= offset <= end

    def extend(self, text: str, after: JSON) -> None:
        self.end += _utf8_length(text)
        self.after = after


class _TextRuns:
    def __init__(self) -> None:
        self.end: _RunEnd | None = None
        # The latest run, if it is in a typed text and no other edit has followed it.
        self.latest: _LatestRun | None = None
        # The end and the time of the last append to each path, oldest first.
        self._appends: dict[str, tuple[_RunEnd, float]] = {}

    @property
    def ends(self) -> list[_RunEnd]:
        return [end for end, _ in self._appends.values()] + ([self.end] if self.end else [])

    def append_end(self, path: str, now: float) -> _RunEnd | None:
        end, appended_at = self._appends.get(path, (None, -math.inf))
        return end if now - appended_at <= _APPEND_MEMORY else None

    def note_append(self, end: _RunEnd, now: float) -> None:
        self._appends[end.path] = (end, now)
        if len(self._appends) > _MAX_APPEND_ENDS:
            del self._appends[next(iter(self._appends))]

    def note_burst(self, text: str, shown: JSON, now: float) -> None:
        """Takes appends that directly followed the last edit, which was an append too."""
        if self.latest is not None:
            self.latest.extend(text, shown)
        if self.end is not None:
            self.end = replace(self.end, offset=self.end.offset + _utf8_length(text))
            self.note_append(self.end, now)

    def forget(self, path: str) -> None:
        self._appends.pop(path, None)
        if self.latest is not None and self.latest.path == path:
            self.latest = None

    def note_edit(self, edit: _PendingEdit, shown: JSON, steps: list[_Step] | None, *, is_typing: bool) -> None:
        """`steps` have led to `shown`. They are None if the edit is marked or has collided."""
        if steps is None:
            changed = _PathSet(edit.paths)
            self._appends = {path: each for path, each in self._appends.items() if not changed.overlaps(each[0].held)}
        for step in steps or ():
            self._appends.pop(step["path"], None)
            if self._appends and "at" not in step:
                self._move_past(step)
        if steps is None or len(steps) > 1 or "at" not in steps[0]:
            self.end = None
            self.latest = None
            return
        step = steps[0]
        end = _RunEnd(step["path"], step["at"] + _utf8_length(step["new"]), edit.paths)
        run = _LatestRun(edit.number, end.path, end.held, shown, step["at"], end.offset)
        earlier = self.latest
        if earlier and earlier.refused_until == -math.inf and self.end and self.end.is_continued_by(steps):
            run.first_edit = earlier.first_edit
            run.start = min(run.start, self.end.offset - (earlier.end - earlier.start))
        self.end = end
        self.latest = run if is_typing else None

    def move(self, steps_for: Callable[[_RunEnd], list[_Step]]) -> None:
        """Moves each end past the steps by which its text has changed."""
        self.end = self.end and self.end.moved(steps_for(self.end))
        moved = [(end.moved(steps_for(end)), appended_at) for end, appended_at in self._appends.values()]
        self._appends = {end.path: (end, appended_at) for end, appended_at in moved if end}

    def _move_past(self, step: _Step) -> None:
        self.move(lambda _: [step])

    def note_outcomes(self, decided: list[_PendingEdit], pending: Sequence[_PendingEdit], now: float) -> None:
        self._appends = {path: each for path, each in self._appends.items() if self.append_end(path, now)}
        conflicts = [edit for edit in decided if edit.rejection and edit.rejection.code == "merge_conflict"]
        if pending and pending[-1].follows_rejected:
            conflicts += [edit for edit in decided if edit.is_contested]
        if (run := self.latest) and any(edit.number >= run.first_edit for edit in conflicts):
            run.refused_until = now + _REFUSAL_MEMORY
        steps = next((edit.preview for edit in reversed(decided) if edit.rejection is None), None)
        if steps and len(steps) == 1 and steps[0].get("contested") and not steps[0]["new"]:
            if pending:
                pending[0].inherit_contest()
            elif self.end:
                self.end = replace(self.end, is_contested=True)

    def refused_run_of(self, step: _Step, shown: JSON, now: float) -> _LatestRun | None:
        """The refused run to which an editor's step belongs."""
        run = self.latest
        if run is None or now >= run.refused_until or step["old"] or step["path"] != run.path:
            return None
        return run if run.has_place(step["at"], shown) else None
