"""Turns an edited counter, set, map or register into operations, and applies operations to a frozen value."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from .._core.encoding import _canonical_json
from .._core.frozen import _FrozenDict, _FrozenList
from .._core.models import JSON
from .._diffs.patches import _changed_names, _is_same
from ..types import Operation

_CopyKind = Literal["document", "counter", "set", "map", "register"]

_MAX_OPERATIONS = 9999
# The types of the set elements that equal only themselves.
_PLAIN_ELEMENTS = frozenset([str, int])
_EMPTY_VALUES: dict[_CopyKind, JSON] = {
    "document": _FrozenDict(), "counter": 0, "set": _FrozenList(), "map": _FrozenDict(), "register": None}
_VALUE_CLASSES: dict[_CopyKind, type] = {"counter": int, "set": list, "map": dict}


def _check_value_class(kind: _CopyKind, value: JSON) -> None:
    if kind in _VALUE_CLASSES and (not isinstance(value, _VALUE_CLASSES[kind]) or isinstance(value, bool)):
        actual = next(each for each in type(value).__mro__ if each.__module__ == "builtins")
        raise TypeError(f"the value of a {kind} must be {_VALUE_CLASSES[kind].__name__}, not {actual.__name__}")


def _difference(kind: _CopyKind, before: JSON, after: JSON) -> list[Operation]:
    """Raises TypeError or ValueError if the hub could not accept the edit."""
    _check_value_class(kind, after)
    operations: list[Operation] = []
    if kind == "set":
        old = _by_identity(before)
        new = _by_identity(after)
        operations += [{"op": "remove", "element": old[key]} for key in old if key not in new]
        operations += [{"op": "add", "element": new[key]} for key in new if key not in old]
    elif kind == "map":
        names = sorted(_changed_names(before, after))
        operations += [{"op": "remove_field", "field": name} for name in names if name not in after]
        operations += [
            {"op": "put", "field": name, "value": after[name]} for name in names
            if name in after and not (name in before and _is_same(before[name], after[name]))]
    elif not _is_same(before, after):
        operations.append(
            {"op": "increment", "by": _int64(after - before)} if kind == "counter"
            else {"op": "assign", "value": after})
    if len(operations) > _MAX_OPERATIONS:
        raise ValueError(f"the edit has {len(operations)} operations, but the limit is {_MAX_OPERATIONS}; split it")
    return operations


def _apply(kind: _CopyKind, value: JSON, operations: Sequence[Operation]) -> JSON:
    """Returns a new value. New set elements come last, until the hub has ordered them."""
    if not operations:
        return value
    if kind == "counter":
        return value + sum(operation["by"] for operation in operations)
    if kind == "register":
        return operations[-1]["value"]
    if kind == "set":
        elements = _by_identity(value)
        for operation in operations:
            if operation["op"] == "add":
                elements |= _by_identity([operation["element"]])
            else:
                elements.pop(_element_identity(operation["element"]), None)
        return _FrozenList(elements.values())
    fields = dict(value)
    for operation in operations:
        if operation["op"] == "put":
            fields[operation["field"]] = operation["value"]
        else:
            fields.pop(operation["field"], None)
    return _FrozenDict(sorted(fields.items()))


def _int64(number: int) -> int:
    if not -(1 << 63) <= number < 1 << 63:
        raise ValueError(f"{number} does not fit into a 64-bit integer")
    return number


def _by_identity(elements: list[JSON]) -> dict[object, JSON]:
    if _PLAIN_ELEMENTS.issuperset(map(type, elements)):
        return dict(zip(elements, elements, strict=True))
    return {_element_identity(element): element for element in elements}


def _element_identity(element: JSON) -> object:
    """Python considers True, 1 and 1.0 equal, but the hub does not."""
    return element if type(element) in _PLAIN_ELEMENTS else _canonical_json(element)
