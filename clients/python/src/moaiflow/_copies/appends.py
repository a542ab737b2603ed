"""Appends to a text of a document (docs/internals/CopyProtocol.md, "Appending")."""

from __future__ import annotations

from dataclasses import dataclass, field

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.patches import _child
from .._diffs.paths import _format_path, _has_selected_id, _list_position, _parse_path, _Path
from .._diffs.text_steps import _utf8_length
from .held_paths import _HeldPath
from .pending_edits import _PendingEdit

_MAX_KNOWN_ITEMS = 256


@dataclass(slots=True)
class _AppendTarget:
    # A JSON Pointer, with an index in place of each id.
    path: str
    rules: dict[str, str]
    # A string, None or _ABSENT.
    text: JSON


class _TextFinder:
    """Remembers the indexes of items, so that a stream of tokens does not search a long list for each."""

    def __init__(self, key: str) -> None:
        self._key = key
        self._indexes: dict[_Path, int] = {}

    def find(self, value: JSON, path: str) -> _AppendTarget:
        """Raises ValueError if the path cannot have a text."""
        segments = _parse_path(path)
        keys: list[str | int] = []
        for depth, segment in enumerate(segments):
            if not isinstance(value, (dict, list)):
                raise ValueError(  # noqa: TRY004
                    f"{self._key} has no object or list at {_format_path(segments[:depth])!r}; create it with edit()")
            keys.append(segment if isinstance(value, dict) else self._index(value, segments[:depth + 1]))
            value = _child(value, keys[-1])
        if not (value is _ABSENT or value is None or isinstance(value, str)):
            raise ValueError(f"the value of {self._key} at {path!r} is not a string; change it with edit()")
        pattern = _format_path(tuple(key if isinstance(key, str) else "*" for key in keys))
        return _AppendTarget(_format_path(tuple(map(str, keys))), {pattern: "text"}, value)

    def _index(self, items: list[JSON], path: _Path) -> int:
        index = self._indexes.pop(path, None)
        if index is None or not _has_selected_id(_child(items, index), path[-1]):
            index = _list_position(items, path[-1])
        if index is None or index == len(items):
            raise ValueError(
                f"{self._key} has no item at {_format_path(path)!r}, or more than one; add or correct it with edit()")
        self._indexes[path] = index
        if len(self._indexes) > _MAX_KNOWN_ITEMS:
            del self._indexes[next(iter(self._indexes))]
        return index


@dataclass(slots=True)
class _AppendBurst:
    """Consecutive appends to one text, which are pending edits but are not in the shown value yet.

    Applying each would copy the text and the lists above it, so a token's cost would grow with the document.
    """

    # The path as the program has written it.
    given_path: str
    target: _AppendTarget
    held: frozenset[_HeldPath]
    start: int
    end: int
    # The size of the shown value with the appends.
    size: int
    appended_at: float
    texts: list[str] = field(default_factory=list)

    def add(self, number: int, text: str, size: int, now: float) -> _PendingEdit:
        patch = [{"path": self.target.path, "at": self.end, "old": "", "new": text, "continues": True}]
        self.texts.append(text)
        self.end += _utf8_length(text)
        self.size = size
        self.appended_at = now
        return _PendingEdit(number, None, now, [], patch, [], self.held, rules=self.target.rules, continues_run=True)
