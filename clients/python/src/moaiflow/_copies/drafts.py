"""The draft of an edit, and the conversion of its value to a frozen value."""

from __future__ import annotations

import json
import math
import operator
from typing import Generic, TypeVar

from .._core.encoding import _encode_json
from .._core.frozen import _ABSENT, _READ_ONLY, _FrozenDict, _FrozenList, _sort_fields
from .._core.models import JSON
from .._diffs.patches import _changed_names, _distinct_indexes
from .._diffs.shared_items import _copy_list, _splice_list
from .._diffs.thawed import _close_thawed, _thaw, _ThawedDict, _ThawedList
from .._typed.stored_values import _StateEncoder
from .edit_outcomes import EditOutcome
from .operations import _int64

_Value = TypeVar("_Value")

_FINAL_TYPES = (str, bool, type(None), _FrozenDict, _FrozenList)


class Draft(Generic[_Value]):
    """The editable value within `with copy.edit() as draft`. It becomes read-only when the block ends."""

    __slots__ = ("_is_open", "_outcome", "_value")

    def __init__(self, value: _Value) -> None:
        self._value = value
        self._is_open = True
        self._outcome: EditOutcome | None = None

    @property
    def value(self) -> _Value:
        if self._is_open:
            self._value = _thaw(self._value)
        return self._value

    @value.setter
    def value(self, value: _Value) -> None:
        if not self._is_open:
            raise AttributeError(_READ_ONLY)
        self._value = value

    @property
    def outcome(self) -> EditOutcome:
        """Tells whether the hub has accepted this edit. It exists once the block has ended without an exception."""
        if self._outcome is None:
            raise RuntimeError("the draft has no outcome until its 'with' block has ended without an exception")
        return self._outcome

    def _edited(self) -> JSON:
        return self._value

    def _quantities(self) -> set[str]:
        """The strings that were decimals or durations before `_edited` converted them."""
        return set()

    def _close(self, frozen: _Value) -> None:
        self._value = frozen
        self._is_open = False


class _Sealer:
    """Freezes an edited value as the hub would store it.

    The result shares its unchanged parts with the value that the draft began with, and shares no editable object.
    """

    def __init__(self) -> None:
        self._thawed: list[JSON] = []
        self._encoder = _StateEncoder()

    @property
    def quantities(self) -> set[str]:
        return self._encoder.quantities

    def seal(self, value: object) -> JSON:
        """Raises TypeError or ValueError if the value is not JSON."""
        try:
            return self._seal(value)
        except RecursionError:
            raise ValueError("cannot send a value that is circular or nested too deeply as JSON") from None

    def close_containers(self) -> None:
        """Makes the draft's containers read-only, except those that the edit removed from the value."""
        for container in self._thawed:
            _close_thawed(container)

    def _seal(self, value: JSON) -> JSON:
        kind = type(value)
        if kind in _FINAL_TYPES:
            return value
        if kind is int:
            return _int64(value)
        if kind is float and math.isfinite(value):
            # Adding zero turns -0.0 into 0.0.
            return value + 0.0
        if kind is _ThawedDict or kind is _ThawedList:
            self._thawed.append(value)
        if kind is _ThawedDict or kind is dict:
            return self._seal_fields(value, getattr(value, "_origin", None))
        if kind is _ThawedList or kind is list:
            return self._seal_items(value, getattr(value, "_origin", None))
        return self._seal_converted(value)

    def _seal_converted(self, value: object) -> JSON:
        return self._seal(json.loads(_encode_json(self._encoder.encode(value))))

    def _seal_fields(self, edited: dict[str, JSON], origin: dict[str, JSON] | None) -> JSON:
        old = origin or {}
        fields = _FrozenDict(old)
        is_changed = origin is None
        has_new_field = False
        for name in _changed_names(old, edited):
            if type(name) is not str:
                return self._seal_converted(edited)
            item = dict.get(edited, name, _ABSENT)
            if item is _ABSENT:
                dict.__delitem__(fields, name)
            else:
                item = self._seal(item)
                dict.__setitem__(fields, name, item)
            is_changed = is_changed or item is not old.get(name, _ABSENT)
            has_new_field = has_new_field or name not in old
        if has_new_field:
            _sort_fields(fields)
        return fields if is_changed else origin

    def _seal_items(self, edited: list[JSON], origin: list[JSON] | None) -> JSON:
        if origin is not None and (extended := self._seal_extended(edited, origin)):
            return extended
        old = origin or []
        items = list.copy(edited)
        # The items of an equal end are sealed already, although an insertion or removal has moved them.
        end = len(items) - next(_distinct_indexes(reversed(items), reversed(old)), min(len(items), len(old)))
        for index in [*_distinct_indexes(items[:end], old), *range(len(old), end)]:
            items[index] = self._seal(items[index])
        if origin is not None and len(items) == len(old) and all(map(operator.is_, items, old)):
            return origin
        return _FrozenList(items)

    def _seal_extended(self, edited: list[JSON], origin: list[JSON]) -> _FrozenList | None:
        """Returns None unless the draft has only added items to the end. It visits only those."""
        if len(edited) <= len(origin) or hasattr(edited, "_is_rearranged"):
            return None
        added = list.__getitem__(edited, slice(len(origin), None))
        items = _copy_list(origin)
        _splice_list(items, len(origin), len(origin), added)
        # `heapq` bypasses the list's methods. Comparing identical items takes almost no time.
        if items != edited:
            return None
        _splice_list(items, len(origin), len(items), [self._seal(item) for item in added])
        return items
