"""Tells the strings that hold quantities, such as a Decimal, from texts that look alike, such as a postcode.

Two equal changes of a quantity must conflict, because each side may have added to it. Those of a text count once. In
doubt, a string is a quantity, because a needless conflict loses nothing.
"""

from __future__ import annotations

import collections
import enum
import itertools
import re
from collections.abc import Container, Iterator, Mapping
from typing import Any

from .._core.models import JSON
from .._core.numeric_strings import _NUMERIC_STRING_TYPES
from .._diffs.patches import _escape_segment
from .core_schemas import _can_hold_numeric_strings, _is_pydantic_type
from .model_fields import _model_fields

# It matches at least the strings that the hub can count as numbers.
_NUMBER_LIKE = re.compile(r"[-+.0-9P][-+.,/0-9A-Zej]{0,199}")
# The hub's limit for one edit.
_MAX_EDIT_RULES = 256


def _quantities_in(instance: Any, dumped: JSON) -> set[str]:
    """The strings in a model's JSON that may be quantities.

    Aliases and serializers hide which field a string is from. So a string counts as a text only if the instance has it
    as a `str` at least as often as the JSON does.
    """
    leaves = list(_leaves_of(instance))
    held = {str(leaf) for leaf in leaves if isinstance(leaf, _NUMERIC_STRING_TYPES)}
    model: Any = type(instance)
    if not held and not (_is_pydantic_type(model) and _can_hold_numeric_strings(model)):
        return set()
    texts = collections.Counter(leaf for leaf in leaves if isinstance(leaf, str) and leaf not in held)
    strings = collections.Counter(leaf for leaf in _leaves_of(dumped) if _is_number_like(leaf))
    return set(strings - texts)


def _leaves_of(root: Any) -> Iterator[Any]:
    """Leaves out a `str` in a field that declares a quantity, which an assignment without validation can put there."""
    pending = [(root, False)]
    # A field that is not written can refer back to its owner. The values keep the ids in use.
    seen: dict[int, object] = {}
    while pending:
        value, is_declared = pending.pop()
        kind: Any = type(value)
        if value is None or kind in (int, float, bool) or id(value) in seen:
            continue
        if isinstance(value, enum.Enum):
            pending.append((value.value, is_declared))
        elif isinstance(value, str):
            if not is_declared:
                yield value
        elif isinstance(value, (Mapping, list, tuple, set, frozenset, collections.deque)):
            seen[id(value)] = value
            pending += ((item, is_declared) for item in (value.values() if isinstance(value, Mapping) else value))
        elif (fields := _model_fields(kind)) is not None:
            seen[id(value)] = value
            pending += ((getattr(value, each.attribute, None), each.declares_quantity) for each in fields)
            pending.append((getattr(value, "__pydantic_extra__", None), False))
        else:
            yield value


def _is_number_like(value: object) -> bool:
    return isinstance(value, str) and _NUMBER_LIKE.fullmatch(value) is not None


class _QuantityChanges:
    """The number-like strings that a write may have changed."""

    def __init__(self, before: JSON, after: JSON, quantities: Container[str]) -> None:
        self._quantities = quantities
        # Those of the quantities, with * for the items of a list.
        self.paths: set[str] = set()
        self._has_text = False
        self._compare(before, after, "")

    @property
    def rules(self) -> dict[str, str] | None:
        """None if `numeric_strings` says the same, or if the hub would not take so many."""
        if self._has_text and len(self.paths) <= _MAX_EDIT_RULES:
            return dict.fromkeys(sorted(self.paths), "number")
        return None

    def _compare(self, old: JSON, new: JSON, path: str) -> None:
        if old is new or old == new:
            return
        if isinstance(new, dict):
            for name, item in new.items():
                self._compare(old.get(name) if isinstance(old, dict) else None, item, f"{path}/{_escape_segment(name)}")
        elif isinstance(new, list):
            pairs = itertools.zip_longest(old if isinstance(old, list) else (), new)
            changed = [(first, second) for first, second in pairs if first is not second and first != second]
            # If several items differ, they may have moved, and the hub may pair them in another way.
            is_aligned = sum(first is not None for first, _ in changed) <= 1
            for first, second in changed:
                self._compare(first if is_aligned else None, second, f"{path}/*")
        elif any(isinstance(each, str) and each in self._quantities for each in (old, new)):
            self.paths.add(path)
        elif _is_number_like(new):
            self._has_text = True
