"""Turns an edited value into operations, and applies operations to a value. Only the hub merges."""

from __future__ import annotations

import json
from collections.abc import Sequence

from ._encoding import _canonical_json, _encode_json
from ._models import JSON
from .types import CRDTType, Operation

_MAX_VALUE_BYTES = 512 << 10
_MAX_OPERATIONS = 9999
_VALUE_CLASSES: dict[CRDTType, type] = {"counter": int, "set": list, "map": dict}


def _absent_value(kind: CRDTType) -> JSON:
    return None if kind == "register" else _VALUE_CLASSES[kind]()


def _difference(kind: CRDTType, before: JSON, edited: object) -> list[Operation]:
    """Raises TypeError or ValueError if the hub could not accept the edit."""
    after = _normalize(kind, edited)
    operations: list[Operation] = []
    if kind == "set":
        old = _by_json(before)
        new = _by_json(after)
        operations += [{"op": "remove", "element": old[text]} for text in old if text not in new]
        operations += [{"op": "add", "element": new[text]} for text in new if text not in old]
    elif kind == "map":
        operations += [{"op": "remove_field", "field": name} for name in before if name not in after]
        operations += [
            {"op": "put", "field": name, "value": value} for name, value in after.items()
            if name not in before or _canonical_json(before[name]) != _canonical_json(value)]
    elif _canonical_json(before) != _canonical_json(after):
        operations.append(
            {"op": "increment", "by": _int64(after - before)} if kind == "counter"
            else {"op": "assign", "value": after})
    if len(operations) > _MAX_OPERATIONS:
        raise ValueError(f"the edit has {len(operations)} operations, but the limit is {_MAX_OPERATIONS}; split it")
    return operations


def _apply(kind: CRDTType, value: JSON, operations: Sequence[Operation]) -> JSON:
    """Returns a new value. New set elements come last, until the hub has ordered them."""
    if not operations:
        return value
    if kind == "counter":
        return value + sum(operation["by"] for operation in operations)
    if kind == "register":
        return operations[-1]["value"]
    if kind == "set":
        elements = _by_json(value)
        for operation in operations:
            text = _canonical_json(operation["element"])
            if operation["op"] == "add":
                elements[text] = operation["element"]
            else:
                elements.pop(text, None)
        return list(elements.values())
    fields = dict(value)
    for operation in operations:
        if operation["op"] == "put":
            fields[operation["field"]] = operation["value"]
        else:
            fields.pop(operation["field"], None)
    return {name: fields[name] for name in sorted(fields)}


def _normalize(kind: CRDTType, edited: object) -> JSON:
    """Returns the value as the hub would store it. The result shares nothing with the caller's objects."""
    encoded = _encode_json(list(edited) if kind == "set" and isinstance(edited, (set, frozenset)) else edited)
    if len(encoded) > _MAX_VALUE_BYTES:
        raise ValueError(f"the value has {len(encoded)} bytes, but the limit is {_MAX_VALUE_BYTES}; use several keys")
    # Adding zero turns -0.0 into 0.0.
    value = json.loads(encoded, parse_int=_int64, parse_float=lambda text: float(text) + 0.0)
    if kind != "register" and type(value) is not _VALUE_CLASSES[kind]:
        raise TypeError(f"the value of a {kind} must be {_VALUE_CLASSES[kind].__name__}, not {type(edited).__name__}")
    return value


def _int64(number: str | int) -> int:
    if not -(1 << 63) <= int(number) < 1 << 63:
        raise ValueError(f"{number} does not fit into a 64-bit integer")
    return int(number)


def _by_json(elements: list[JSON]) -> dict[bytes, JSON]:
    """Python considers True, 1 and 1.0 equal, but the hub does not."""
    return {_canonical_json(element): element for element in elements}
