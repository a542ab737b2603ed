"""Evaluates the filters of searches and the conditions of namespace listings."""

from __future__ import annotations

import operator
from typing import Any

from langgraph.store.base import MatchCondition

from ._items import plain

_COMPARISONS = {
    "$eq": operator.eq, "$ne": operator.ne, "$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt,
    "$lte": operator.le,
}
# Other stores accept these in place of a field. Any other name is a field, also one such as `$schema`.
_WHOLE_FILTER_OPERATORS = ("$and", "$or", "$nor", "$not", "$expr", "$text", "$where")


def check_filter(fields: dict[str, Any]) -> None:
    """Raises ValueError for an operator that is not supported, whether or not any item would reach it."""
    for name, wanted in fields.items():
        if name in _COMPARISONS or name in _WHOLE_FILTER_OPERATORS:
            raise ValueError(f"{name} is not supported at the top of a filter; name the fields that must all match")
        _check_operators(wanted)


def _check_operators(wanted: Any) -> None:
    if _has_operators(wanted):
        for name in wanted:
            if name not in _COMPARISONS:
                raise ValueError(f"{name} is not a comparison; use one of {', '.join(_COMPARISONS)}")
    elif isinstance(wanted, (list, tuple, dict)):
        for part in wanted.values() if isinstance(wanted, dict) else wanted:
            _check_operators(part)


def _has_operators(wanted: Any) -> bool:
    return isinstance(wanted, dict) and any(name.startswith("$") for name in wanted)


def matches_filter(value: Any, wanted: Any) -> bool:
    """Lists match element by element, and a dict matches a subset of fields or holds operators such as `$gt`."""
    if isinstance(wanted, (list, tuple)):
        return isinstance(value, list) and len(value) == len(wanted) and all(map(matches_filter, value, wanted))
    if not isinstance(wanted, dict):
        return bool(value == wanted)
    if _has_operators(wanted):
        return all(_compare(value, name, plain(other)) for name, other in wanted.items())
    return isinstance(value, dict) and all(matches_filter(value.get(name), part) for name, part in wanted.items())


def _compare(value: Any, name: str, other: Any) -> bool:
    if name not in ("$eq", "$ne"):
        try:
            # As in LangGraph's stores, the string "10" counts as a number and is greater than 9.
            return bool(_COMPARISONS[name](float(value), float(other)))
        except (TypeError, ValueError):
            # Apart from numbers, only two strings have an order.
            if type(value) is not type(other) or not isinstance(value, str):
                return False
    return bool(_COMPARISONS[name](value, other))


def matches_path(namespace: tuple[str, ...], condition: MatchCondition) -> bool:
    path = condition.path
    part = namespace[:len(path)] if condition.match_type == "prefix" else namespace[len(namespace) - len(path):]
    return len(namespace) >= len(path) and all(wanted in ("*", name) for wanted, name in zip(path, part, strict=True))
