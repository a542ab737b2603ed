"""Turns an editor's keys and a program's appends into edits (docs/internals/CopyProtocol.md, "Typing")."""

from __future__ import annotations

from .._core.models import JSON
from .._diffs.patches import _patched, _Step
from .._diffs.text_steps import _utf8_length
from .appends import _AppendTarget, _TextFinder
from .edits import _EditLog
from .pending_edits import _OpenDraft, _PendingEdit, _RunEnd
from .text_runs import _REFUSAL_MEMORY, _LatestRun


class _TextEditor:
    """Its methods return None if nothing has changed, and raise as `_EditLog.add` does. The caller locks."""

    def __init__(self, key: str, edits: _EditLog) -> None:
        self._edits = edits
        self._runs = edits.runs
        self._finder = _TextFinder(key)

    def replace(self, draft: _OpenDraft, after: JSON, step: _Step, now: float) -> _PendingEdit | None:
        """`step` leads from the start of the draft to `after`."""
        if run := self._runs.refused_run_of(step, draft.before, now):
            return self._continue_refused(run, step["new"], now)
        if edit := self._edits.make_edit(draft, after, now, step):
            self._edits.add(edit, draft, after)
        return edit

    def append(self, path: str, text: str, now: float, *, is_new_run: bool = False) -> _PendingEdit | None:
        edits = self._edits
        if text and not is_new_run and (edit := edits.extend_burst(path, text, now)):
            return edit
        before = edits.shown
        target = self._finder.find(edits.or_empty(before) if path else before, path)
        if is_new_run:
            self._runs.forget(target.path)
        if not text:
            return None
        edits.policy.add_texts(target.rules)
        end = self._runs.append_end(target.path, now)
        draft = _OpenDraft(before, edits.cursor, end)
        if isinstance(target.text, str):
            start = end.offset if end else _utf8_length(target.text)
            step = {"path": target.path, "at": start, "old": "", "new": text}
            edit = self.replace(draft, _patched(before, [step]), step, now)
        else:
            start = 0
            edit = self._create(draft, target, text, now)
        if edit is not None:
            edit.rules = target.rules
            if not edit.follows_rejected:
                self._runs.note_append(_RunEnd(target.path, start + _utf8_length(text), edit.paths), now)
                edits.begin_burst(path, target, now)
        return edit

    def _create(self, draft: _OpenDraft, target: _AppendTarget, text: str, now: float) -> _PendingEdit | None:
        step: _Step = {"path": target.path, "new": text}
        if target.text is None:
            step["old"] = None
        after = _patched(self._edits.or_empty(draft.before), [step]) if target.path else text
        if edit := self._edits.make_edit(draft, after, now):
            self._edits.add(edit, draft, after)
        return edit

    def _continue_refused(self, run: _LatestRun, text: str, now: float) -> _PendingEdit:
        patch = [{"path": run.path, "at": run.end, "old": "", "new": text, "continues": True}]
        after = _patched(run.after, patch)
        edit = _PendingEdit(
            self._edits.newest + 1, None, now, [], patch, [], run.held, continues_run=True, follows_rejected=True)
        self._edits.add_marked(edit, run.after, after)
        run.extend(text, after)
        run.refused_until = now + _REFUSAL_MEMORY
        return edit
