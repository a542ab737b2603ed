"""Finds the parts that a transaction has changed in an object, so that it need not send the others."""

from __future__ import annotations

import marshal
from collections.abc import Sequence
from dataclasses import dataclass

from .._core.errors import HubError
from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.patches import _is_same
from .._diffs.paths import _format_path, _Path
from .._documents.draft_edits import _plain_copy

# With more changed fields, the whole object is sent, because each edit costs the hub a pass over the fields.
_MAX_FIELD_EDITS = 16
# A changed part is sent whole up to this size. A lower value makes more edits, and a higher one larger requests.
_LARGE_PART_BYTES = 16_384
# The errors that depend on the form of a write, or name a place in it.
_FORM_ERRORS = ("malformed", "invalid", "too_large", "value_too_large")


class _ObjectWrite(dict[str, JSON]):
    """The write of a whole object. If the whole key is checked, `edits` have the same effect."""

    edits: list[dict[str, JSON]]


@dataclass(frozen=True)
class _FieldChanges:
    seen: dict[str, JSON]
    # The plain copy of the changed object. It shares the other fields with `seen`.
    value: dict[str, JSON]
    names: list[str]

    @staticmethod
    def between(seen: JSON, draft: JSON) -> _FieldChanges | None:
        """Returns None unless both are objects that differ in few fields, and the draft is valid."""
        if type(seen) is not dict or type(draft) is not dict or not set(map(type, draft)) <= {str}:
            return None
        try:
            # Unlike `==`, marshal tells 1 from 1.0 and True. Its version 2 does not depend on the identity of objects.
            written = {
                name: item for name, item in draft.items()
                if name not in seen or marshal.dumps(item, 2) != marshal.dumps(seen[name], 2)}
            names = [*written, *sorted(seen.keys() - draft.keys())]
            if len(names) > _MAX_FIELD_EDITS:
                return None
            written = _plain_copy(written)
        except (TypeError, ValueError):
            return None
        return _FieldChanges(seen, {name: written[name] if name in written else seen[name] for name in draft}, names)

    def write(self, key: str) -> _ObjectWrite | None:
        """Returns None if nothing has changed."""
        if all(_is_same(self.value.get(name, _ABSENT), self.seen.get(name, _ABSENT)) for name in self.names):
            return None
        write = _ObjectWrite(state_key=key, merge=self.value)
        write.edits = []
        for name in self.names:
            write.edits += _edits_at((name,), self.seen.get(name, _ABSENT), self.value.get(name, _ABSENT))
        return write


def _edits_at(path: _Path, old: JSON, new: JSON) -> list[dict[str, JSON]]:
    """The edits that turn one plain value into another. Either may be absent."""
    if new is _ABSENT:
        return [{"op": "remove", "path": _format_path(path)}]
    is_large = type(old) is type(new) and type(new) in (dict, list) and len(marshal.dumps(new)) > _LARGE_PART_BYTES
    edits = _edits_within(path, old, new) if is_large else None
    return [{"op": "set", "path": _format_path(path), "value": new}] if edits is None else edits


def _edits_within(path: _Path, old: JSON, new: JSON) -> list[dict[str, JSON]] | None:
    """Takes two objects or two lists. Returns None if they need too many edits, or the list has become shorter."""
    if isinstance(new, dict):
        pairs, added = ((name, old.get(name, _ABSENT), new.get(name, _ABSENT)) for name in old | new), []
    elif len(new) >= len(old):
        pairs, added = ((str(index), item, new[index]) for index, item in enumerate(old)), new[len(old):]
    else:
        return None
    edits: list[dict[str, JSON]] = []
    for segment, before, after in pairs:
        if before is _ABSENT or after is _ABSENT or marshal.dumps(before, 2) != marshal.dumps(after, 2):
            edits += _edits_at((*path, segment), before, after)
            if len(edits) > _MAX_FIELD_EDITS:
                return None
    edits += [{"op": "append", "path": _format_path(path), "value": item} for item in added]
    return edits if len(edits) <= _MAX_FIELD_EDITS else None


def _as_field_edits(writes: Sequence[JSON]) -> list[JSON] | None:
    """Returns None if no write has a shorter form."""
    if not any(isinstance(write, _ObjectWrite) for write in writes):
        return None
    return [
        {"state_key": write["state_key"], "edits": write.edits} if isinstance(write, _ObjectWrite) else write
        for write in writes]


def _needs_whole_values(error: HubError) -> bool:
    """Whether rejected edits must be sent again as whole values, so that the error is about the program's value."""
    return error.code in _FORM_ERRORS and not error._may_have_applied
