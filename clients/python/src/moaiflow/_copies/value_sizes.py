"""Keeps the size of a copy's value in bytes of canonical JSON, without encoding the whole value for each edit."""

from __future__ import annotations

from collections.abc import Sequence
from json.encoder import encode_basestring

from .._core.encoding import _encode_json
from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.patches import _diff, _path_segments, _Step, _value_at


class _SizeMeter:
    """It measures only when asked, so a copy that makes no edits pays nothing."""

    def __init__(self) -> None:
        self._value = _ABSENT
        self._size = 0

    def size_of(self, value: JSON) -> int:
        """Its cost depends on the difference from the previous value."""
        if value is not self._value:
            self.note(value, self._size + _growth(self._value, value, _diff(self._value, value)))
        return self._size

    def note(self, value: JSON, size: int) -> None:
        self._value = value
        self._size = size


def _json_size(value: JSON) -> int:
    """Raises ValueError if a string is not valid Unicode."""
    if type(value) is str and value.isascii():
        return len(encode_basestring(value))
    return 0 if value is _ABSENT else len(_encode_json(value))


def _growth(before: JSON, after: JSON, patch: Sequence[_Step]) -> int:
    """The paths of `patch` must lead to the same places in both values, as those of a diff do."""
    growth = 0
    resized = set()
    for step in patch:
        if "at" in step:
            growth += _json_size(step["new"]) - (_json_size(step["old"]) if step["old"] else len('""'))
        elif "index" in step:
            growth += _items_size(step["new"]) - _items_size(step["old"])
            resized.add(step["path"])
        else:
            growth += _json_size(step.get("new", _ABSENT)) - _json_size(step.get("old", _ABSENT))
            if step["path"] and (added := ("new" in step) - ("old" in step)):
                # A field also has a name, a colon and a comma.
                growth += added * (_json_size(_path_segments(step["path"])[-1]) + 2)
                resized.add(step["path"].rpartition("/")[0])
    # The last item or field has no comma.
    for path in resized:
        growth += bool(_value_at(before, path)) - bool(_value_at(after, path))
    return growth


def _items_size(items: list[JSON]) -> int:
    """With a comma after each item."""
    return _json_size(items) - 1 if items else 0
