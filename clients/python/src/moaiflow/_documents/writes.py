"""The edits, bases and results of document writes. The hub does all merging."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, cast

from .._core.base_values import _BaseValue
from .._core.encoding import _is_document_write, _without_none
from .._core.models import _OMITTED, JSON, Reading, Written
from .._typed.stored_values import _stored_write
from .._typed.typed_writes import _TypedWrite
from ..types import CombinedChange, Conflict, Duplicate, KeyOutcome, Write
from .bounds import _Amount

_Side = Literal["stored", "written"]
_SameChange = Literal["standard", "numeric_strings", "accept", "refuse"]
_DocumentType = Literal["map", "register"]


@dataclass(frozen=True)
class Merged(_BaseValue):
    """The result of a document write. Pass it as the `base` of your next write, unless you read the key again."""

    key: str
    revision: int
    version: int
    cursor: str
    # Names the value that you sent, not the stored value. None after edits without a base.
    base: str | None
    # Whether the stored value changed.
    changed: bool
    # Whether the stored value has changes that you have not seen.
    merged: bool
    # Up to 20 of your changes that the value already had.
    duplicates: list[Duplicate] = field(hash=False)
    # Up to 20 of the conflicts that `prefer` decided, and the number of all of them.
    dropped: list[Conflict] = field(hash=False)
    dropped_count: int
    # Up to 20 parts of the stored value at which the merge had to guess, and the number of all of them. Read them.
    combined: list[CombinedChange] = field(default_factory=list, hash=False)
    combined_count: int = 0

    @staticmethod
    def _from_json(body: dict[str, JSON]) -> Merged:
        return Merged(
            body["state_key"], body["revision"], body["version"], body["cursor"], body.get("base"), body["changed"],
            body["merged"], body.get("duplicates", []), body.get("dropped", []), body.get("dropped_count", 0),
            body.get("combined", []), body.get("combined_count", 0))


# The result of a read or document write of the key, or its `base` field.
_Base = str | int | Reading | Merged | KeyOutcome


class Edit:
    """Builds the operations for `State.edit`, which are plain dicts.

    A path is a JSON Pointer such as "/todos/0/title", or "" for the whole value. In a list, "id=3" selects the item
    whose `id` is 3, and "-" is the end.

    With `section`, an edit applies to one section of the text at `path`, with its subsections. Name the section by its
    heading: "Setup", "## Setup", or "Linux > Setup" if several sections have that heading.
    """

    @staticmethod
    def set(path: str, value: JSON, *, old: JSON = _OMITTED, section: str | None = None) -> dict[str, JSON]:
        """Sets a field or item, and creates missing objects. Replacing a value needs `old` or the write's `base`.

        A section keeps its heading, unless the value starts with a heading of the same or a higher level.
        """
        return {"op": "set", "path": path, "value": value} | _unless_omitted(old=old) | _without_none(section=section)

    @staticmethod
    def remove(path: str, *, old: JSON = _OMITTED, section: str | None = None) -> dict[str, JSON]:
        """Removes a field, item or section. It needs `old` or the write's `base`."""
        return {"op": "remove", "path": path} | _unless_omitted(old=old) | _without_none(section=section)

    @staticmethod
    def append(path: str, value: JSON, *, section: str | None = None) -> dict[str, JSON]:
        """Adds an item to the end of a list, or a string to the end of a text. An absent value becomes a list."""
        return {"op": "append", "path": path, "value": value} | _without_none(section=section)

    @staticmethod
    def insert(path: str, value: JSON) -> dict[str, JSON]:
        """Inserts an item before the item that `path` selects."""
        return {"op": "insert", "path": path, "value": value}

    @staticmethod
    def move(source: str, path: str) -> dict[str, JSON]:
        """Removes the part at `source`, and then inserts it into a list or adds it as a new field."""
        return {"op": "move", "from": source, "path": path}

    @staticmethod
    def move_section(
        path: str, section: str, *, before: str | None = None, after: str | None = None
    ) -> dict[str, JSON]:
        """Moves a section of the text at `path` before or after another section."""
        if (before is None) == (after is None):
            raise TypeError("move_section needs either before or after, with the heading of another section")
        return _without_none(op="move", path=path, section=section, before=before, after=after)

    @staticmethod
    def increment(
        path: str, by: _Amount = 1, *, min: _Amount | None = None, max: _Amount | None = None
    ) -> dict[str, JSON]:
        """Adds to a number, or to a string that holds a decimal or a duration. An absent value counts as 0.

        If the result would be below `min` or above `max`, the whole write raises `OutOfBounds`. The hub checks that
        against the current value, so concurrent takers need no read and no retry.
        """
        return {"op": "increment", "path": path, "by": by} | _without_none(min=min, max=max)

    @staticmethod
    def replace_text(path: str, old: str, new: str, *, section: str | None = None) -> dict[str, JSON]:
        """Replaces a text that occurs exactly once in the string at `path`, or in its `section`."""
        return {"op": "replace_text", "path": path, "old": old, "new": new} | _without_none(section=section)

    @staticmethod
    def path(*segments: str | int) -> str:
        """Joins segments into a path, and escapes their `/` and `~`: `Edit.path("files", "src/main.py")`."""
        return "".join("/" + str(segment).replace("~", "~0").replace("/", "~1") for segment in segments)


class DocumentWrite:
    """Builds document writes for `State.batch` and for the `writes` of a task's completion. They are plain dicts."""

    @staticmethod
    def merge(
        key: str, value: JSON, *, base: _Base | None = None, base_value: JSON = _OMITTED, prefer: _Side | None = None,
        same_change: _SameChange | None = None, keep: bool = True, if_revision: str | int | None = None,
        type: _DocumentType | None = None,
    ) -> Write:
        """A whole value, as in `State.merge`."""
        return _document_write(
            key, {"merge": value}, base, base_value, keep, prefer=prefer, same_change=same_change,
            if_revision=if_revision, crdt_type=type)

    @staticmethod
    def edit(
        key: str, *edits: Mapping[str, JSON], base: _Base | None = None, base_value: JSON = _OMITTED,
        prefer: _Side | None = None, same_change: _SameChange | None = None, keep: bool = True,
        if_revision: str | int | None = None, type: _DocumentType | None = None,
    ) -> Write:
        """Operations at paths, as in `State.edit`."""
        for edit in edits:
            if not isinstance(edit, Mapping):
                raise TypeError(
                    f"an edit must be a dict such as Edit.set(…), not {edit.__class__.__name__}; "
                    "pass a list of edits as *edits")
        return _document_write(
            key, {"edits": list(map(dict, edits))}, base, base_value, keep, prefer=prefer, same_change=same_change,
            if_revision=if_revision, crdt_type=type)


def _document_write(
    key: str, content: dict[str, JSON], base: _Base | None, base_value: JSON, keep: bool, **options: JSON
) -> Write:
    fields = _without_none(state_key=key, base=_base_reference(base, key), keep=None if keep else False, **options)
    fields |= content | _unless_omitted(base_value=base_value)
    return cast(Write, _stored_write(fields, is_merged=True, base=base))


def _unless_omitted(**fields: JSON) -> dict[str, JSON]:
    return {name: value for name, value in fields.items() if value is not _OMITTED}


def _base_reference(base: _Base | None, key: str) -> str | int | None:
    """Converts the `base` argument of a write to `key` into the field of the request."""
    if base is None or isinstance(base, (str, int)):
        return base
    reference: str | int | None
    if isinstance(base, Reading):
        owner = base.key
        reference = base.base or base.cursor
    elif isinstance(base, Merged):
        owner = base.key
        reference = base.base
    elif isinstance(base, Mapping) and {"state_key", "changed", "merged"} <= base.keys():
        owner = base["state_key"]
        reference = base.get("base")
    elif isinstance(base, Written) or (isinstance(base, Mapping) and {"state_key", "changed"} <= base.keys()):
        # The position of a plain write includes other agents' changes, which its author may never have seen.
        raise TypeError(
            f"the result of a plain write, such as set, cannot be the base of a document write; read {key!r}, and "
            "pass that reading")
    else:
        raise TypeError(
            "base must be the result of a read or document write, or its base field, not "
            f"{type(base).__name__}; to send the value that you started from, pass base_value")
    # The hub cannot detect this mistake, because a cursor is valid for every key.
    if owner != key:
        raise ValueError(f"the base is from the key {owner!r}, but the write is to {key!r}; read {key!r} first")
    if reference is None:
        # The write's cursor would claim that the author has seen the whole stored value.
        raise ValueError(
            f"this write to {key!r} returned no base, as happens after edits without one; read the key to get a base")
    return reference


def _prepared_writes(writes: Sequence[JSON] | None) -> list[JSON] | None:
    """Converts the models in `writes`, and the bases of document writes, which can be results of reads and writes."""
    return None if writes is None else list(map(_prepared_write, writes))


def _prepared_write(write: JSON) -> JSON:
    if not isinstance(write, Mapping):
        return write
    is_merged = _is_document_write(write)
    base = write.get("base")
    if isinstance(write, _TypedWrite) and isinstance(base, (str, int, type(None))):
        return write
    if is_merged and "base" in write and "state_key" in write:
        write = {**write, "base": _base_reference(base, write["state_key"])}
    return _stored_write(write, is_merged=is_merged, base=base)
