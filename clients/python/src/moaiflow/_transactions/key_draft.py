"""What one run of a transaction has read and changed in one key. It has no I/O."""

from __future__ import annotations

import marshal
from collections.abc import Collection
from dataclasses import dataclass

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .._diffs.patches import _is_same
from .._diffs.paths import _format_path, _is_within, _part_at, _Path, _selects_by_id
from .._documents.bounds import _Bounds
from .._documents.draft_edits import (
    _after_append,
    _after_increment,
    _assign_child,
    _check_new_item,
    _plain_copy,
    _remove_child,
)
from .._typed.model_types import _ModelType
from .field_writes import _FieldChanges
from .mutable_drafts import _containers_in, _MutableDraft


@dataclass(eq=False)
class _OpenedPart:
    path: _Path
    check: JSON
    # The stored value, or None if it was absent. marshal is the fastest way to copy plain JSON.
    seen: bytes | None
    # Has the current value under the name "", so that the part can be set and removed like any field.
    holder: dict[str, JSON]
    # Set once the part is changed or gets a draft. Until then, `seen` has its value.
    is_touched: bool = False

    def value_at(self, path: _Path) -> JSON:
        return _part_at(self.holder, self.route_to(path))

    def route_to(self, path: _Path) -> _Path:
        return ("", *path[len(self.path):])


@dataclass(frozen=True)
class _Addition:
    """An append or an increment, which needs no check."""

    op: str
    path: _Path
    operand: JSON
    bounds: _Bounds | None = None

    @property
    def is_counting(self) -> bool:
        return self.op == "increment" and not self.path and type(self.operand) is int

    def applied_to(self, key: str, current: JSON) -> JSON:
        if self.bounds:
            return self.bounds.after_increment(key, _format_path(self.path), current, self.operand)
        return (_after_append if self.op == "append" else _after_increment)(current, self.operand)

    def as_edit(self) -> dict[str, JSON]:
        edit = {"op": self.op, "path": _format_path(self.path), "value" if self.op == "append" else "by": self.operand}
        return edit | self.bounds.fields if self.bounds else edit


@dataclass(frozen=True)
class _Placeholder:
    """The initial value of an absent part. It is not written unless it has changed."""

    path: _Path
    container: JSON
    initial: JSON


class _KeyDraft:
    """Holds disjoint opened parts, and the additions outside them. Open a path before you read or change it."""

    def __init__(self, key: str) -> None:
        self._key = key
        self._parts: dict[_Path, _OpenedPart] = {}
        self._unchecked: list[_Addition] = []
        self._placeholders: list[_Placeholder] = []
        # By the identity of their containers.
        self._drafts: dict[int, _MutableDraft] = {}
        # Whether an increment has created the key, which then becomes a counter.
        self._is_new_counter = False

    # Opening

    def path_to_fetch(self, path: _Path) -> _Path | None:
        """Returns None if the path is open."""
        part = self._part_around(path)
        if part is not None and part.holder:
            return None
        # An unchecked append to a list can add the item that was absent.
        widened = min((each.path for each in self._unchecked if _is_within(path, each.path)), key=len, default=None)
        return path if widened is None and part is None else widened

    def open(self, path: _Path, value: JSON, check: JSON) -> None:
        """Takes a stored part, and repeats in it what the function has changed there.

        If an addition does not apply, the part stays closed, so the commit still has that addition and its bounds.
        """
        if self._part_around(path) is not None:
            return
        is_absent = value is _ABSENT
        part = _OpenedPart(path, check, None if is_absent else marshal.dumps(value), {} if is_absent else {"": value})
        inner = [each for each in self._parts.values() if _is_within(each.path, path)]
        for each in inner:
            if each.holder:
                self._store(part, each.path, each.holder[""])
            elif each.seen is not None:
                self._discard(part, each.path)
        for addition in self._unchecked:
            if _is_within(addition.path, path):
                self._apply(part, addition)
        self._unchecked = [each for each in self._unchecked if not _is_within(each.path, path)]
        for each in inner:
            del self._parts[each.path]
        self._parts[path] = part

    # Reading and changing

    def read(self, path: _Path) -> JSON:
        """Returns a copy, or _ABSENT."""
        for draft in self._drafts_around(path) + self._drafts_below(path):
            draft.save()
        part = self._opened(path)
        if path == part.path and part.seen is not None and not part.is_touched:
            return marshal.loads(part.seen)
        value = part.holder
        for segment in part.route_to(path):
            value = _part_at(value, (segment,))
            if value is _ABSENT:
                return _ABSENT
            if not isinstance(value, (dict, list)):
                # The function can have put a model or a tuple into a draft.
                value = _plain_copy(value)
        return _plain_copy(value)

    def edit(self, path: _Path, model: _ModelType | None, initial: JSON) -> JSON:
        """Returns a mutable draft, which starts from the plain value `initial` if the part is absent."""
        part = self._opened(path)
        part.is_touched = True
        value = part.value_at(path)
        kind = None if model is None else model.model
        if (known := self._drafts.get(id(value))) and known.model is kind:
            return known.value
        for other in self._drafts_around(path) + self._drafts_below(path):
            if kind is not None or other.model is not None:
                raise ValueError(
                    f"cannot edit {self._place(path)}, because it overlaps the draft of {self._key}{other.path}, and "
                    "one of the two has a type; make both changes in one draft")
        container = initial if value is _ABSENT else value
        if not isinstance(container, (dict, list)):
            raise TypeError(f"{self._place(path)} is {container!r:.100}, which is not mutable; use read and set")
        draft = _MutableDraft(container, _format_path(path), model)
        if value is _ABSENT:
            self._store(part, path, container)
            self._placeholders.append(_Placeholder(path, container, _plain_copy(container)))
        self._drafts[id(container)] = draft
        return draft.value

    def set(self, path: _Path, value: JSON) -> None:
        self._check_untyped(path, self._drafts_around(path[:-1]) if path else [])
        self._keep_placeholders_around(path)
        self._store(self._opened(path), path, value)
        self._is_new_counter = False

    def remove(self, path: _Path) -> None:
        self._check_untyped(path, self._drafts_around(path[:-1]) if path else [])
        self._discard(self._opened(path), path)

    def add(self, addition: _Addition) -> None:
        part = self._part_around(addition.path)
        if part is None:
            self._unchecked.append(addition)
        else:
            self._check_untyped(addition.path, self._drafts_around(addition.path))
            self._apply(part, addition)

    # Committing

    @property
    def checks(self) -> list[dict[str, JSON]]:
        return list(map(self._check_of, self._parts.values()))

    def check_of_untouched(self, path: _Path) -> dict[str, JSON] | None:
        """The check of an open path. None if the function may have changed its part at any time."""
        part = self._opened(path)
        return None if part.is_touched else self._check_of(part)

    @property
    def mutable_drafts(self) -> Collection[_MutableDraft]:
        return self._drafts.values()

    def finish(self) -> dict[str, JSON] | None:
        """Returns the key's one write, or None if nothing has changed."""
        for draft in self._drafts.values():
            draft.save()
        for each in reversed(self._placeholders):
            part = self._part_around(each.path)
            if part and part.value_at(each.path) is each.container and _is_same(
                _plain_copy(each.container), each.initial
            ):
                self._discard(part, each.path)
        changed = {}
        for part in self._parts.values():
            if not part.is_touched:
                continue
            seen = _ABSENT if part.seen is None else marshal.loads(part.seen)
            # A key that is open as a whole has no other parts, and no unchecked additions.
            if not part.path and (fields := _FieldChanges.between(seen, part.holder.get(""))):
                return fields.write(self._key)
            value = _plain_copy(part.holder[""]) if part.holder else _ABSENT
            if not _is_same(value, seen):
                changed[part.path] = value
        content = self._whole_write(changed[()]) if () in changed else self._partial_write(changed)
        return {"state_key": self._key} | content if content else None

    def _check_of(self, part: _OpenedPart) -> dict[str, JSON]:
        if part.path:
            return {"state_key": self._key, "path": _format_path(part.path), "check": part.check}
        return {"state_key": self._key, "check": part.check}

    def _whole_write(self, value: JSON) -> dict[str, JSON]:
        if self._is_new_counter and type(value) is int:
            return {"ops": [{"op": "increment", "by": value}]}
        return {"delete": True} if value is _ABSENT else {"merge": value}

    def _partial_write(self, changed: dict[_Path, JSON]) -> dict[str, JSON]:
        # Only an edit can have bounds.
        if not changed and all(each.is_counting and not each.bounds for each in self._unchecked):
            ops = [{"op": "increment", "by": each.operand} for each in self._unchecked]
            return {"ops": ops} if ops else {}
        edits = [self._edit_of(path, value) for path, value in changed.items()]
        edits += [each.as_edit() for each in self._unchecked]
        if any(each.op == "increment" and isinstance(each.operand, str) for each in self._unchecked):
            return {"edits": edits, "same_change": "numeric_strings"}
        return {"edits": edits}

    def _edit_of(self, path: _Path, value: JSON) -> dict[str, JSON]:
        if value is _ABSENT:
            return {"op": "remove", "path": _format_path(path)}
        if self._parts[path].seen is None and _selects_by_id(path[-1]):
            return {"op": "append", "path": _format_path(path[:-1]), "value": value}
        return {"op": "set", "path": _format_path(path), "value": value}

    # Finding parts and drafts

    def _place(self, path: _Path) -> str:
        return self._key + _format_path(path)

    def _part_around(self, path: _Path) -> _OpenedPart | None:
        for length in range(len(path) + 1):
            if part := self._parts.get(path[:length]):
                return part
        return None

    def _opened(self, path: _Path) -> _OpenedPart:
        part = self._part_around(path)
        assert part is not None, f"{self._place(path)} is not open"
        return part

    def _drafts_around(self, path: _Path) -> list[_MutableDraft]:
        """The drafts at the path and above it."""
        part = self._part_around(path) if self._drafts else None
        values = [part.value_at(path[:length]) for length in range(len(part.path), len(path) + 1)] if part else []
        return [self._drafts[id(value)] for value in values if id(value) in self._drafts]

    def _drafts_below(self, path: _Path) -> list[_MutableDraft]:
        containers = _containers_in(self._opened(path).value_at(path)) if self._drafts else ()
        return [self._drafts[id(each)] for each in containers if id(each) in self._drafts]

    def _check_untyped(self, path: _Path, drafts: list[_MutableDraft]) -> None:
        for draft in drafts:
            if draft.model is not None:
                raise ValueError(
                    f"cannot change {self._place(path)} by its path, because {self._key}{draft.path} is open as a "
                    f"{draft.model.__name__}; change that draft instead")

    # Changing a part

    def _apply(self, part: _OpenedPart, addition: _Addition) -> None:
        current = part.value_at(addition.path)
        is_json = current is _ABSENT or isinstance(current, (dict, list))
        value = addition.applied_to(self._key, current if is_json else _plain_copy(current))
        self._keep_placeholders_around(addition.path)
        self._store(part, addition.path, value)
        if current is _ABSENT and part.seen is None and addition.is_counting:
            self._is_new_counter = True

    def _keep_placeholders_around(self, path: _Path) -> None:
        self._placeholders = [each for each in self._placeholders if not _is_within(path, each.path)]

    def _store(self, part: _OpenedPart, path: _Path, value: JSON) -> None:
        """Creates the missing containers on the way."""
        part.is_touched = True
        route = part.route_to(path)
        container: JSON = part.holder
        for depth, segment in enumerate(route):
            child = _part_at(container, (segment,))
            if depth == len(route) - 1:
                child = value
            elif child is _ABSENT:
                child = [] if _selects_by_id(route[depth + 1]) else {}
                self._placeholders.append(_Placeholder(path[:len(part.path) + depth], child, child.copy()))
            else:
                container = child
                continue
            if depth == 0 and part.seen is None and part.path and _selects_by_id(part.path[-1]):
                _check_new_item(part.path[-1], child)
            _assign_child(container, segment, child)
            container = child

    @staticmethod
    def _discard(part: _OpenedPart, path: _Path) -> None:
        part.is_touched = True
        route = part.route_to(path)
        _remove_child(_part_at(part.holder, route[:-1]), route[-1])
