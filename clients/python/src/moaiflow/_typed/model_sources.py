"""Finds the part of a stored value that each part of a model instance was read from."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Hashable, Sequence

from .._core.models import JSON
from .dataclass_loading import _TEXT_PARSERS
from .model_parts import _Part, _Shape

# A field's value that more items share says little about any of them. The limit keeps the pairing linear.
_MAX_SHARING_ITEMS = 16


def _bind_stored(part: _Part, stored: JSON) -> None:
    """Sets `stored` and `place` in the part and its descendants. A part that came from a default gets neither."""
    part.stored = stored
    if isinstance(part.dumped, dict) and isinstance(stored, dict):
        places: dict[JSON, JSON] = _stored_names(part, stored)
    elif isinstance(part.dumped, list) and isinstance(stored, list):
        places = _stored_indexes(part, stored)
    else:
        return
    for name, place in places.items():
        part.children[name].place = place
        _bind_stored(part.children[name], stored[place])


def _stored_names(part: _Part, stored: dict[str, JSON]) -> dict[str, str]:
    is_converted = isinstance(part.instance, dict) and any(type(name) is not str for name in part.instance)
    if is_converted and len(stored) == len(part.children) and stored.keys() != part.children.keys():
        # A name such as a datetime has several spellings, but a dict keeps its order.
        return dict(zip(part.children, stored, strict=True))
    names = {name: part.stored_name(name, stored) for name in part.children}
    return {name: place for name, place in names.items() if place in stored}


def _stored_indexes(part: _Part, stored: list[JSON]) -> dict[int, int]:
    """A set has no order, and a validator can sort or filter a list."""
    items = list(part.children.values())
    is_ordered = part.shape is _Shape.LIST and len(items) == len(stored)
    if _agrees_with_stored(part, stored):
        return {index: index for index in part.children}
    kinds = {type(item.instance) for item in items} & _TEXT_PARSERS.keys()
    pairs = _pair_by_traits(list(map(_loaded_traits, items)), [_stored_traits(item, kinds) for item in stored])
    # Items without a rare trait are paired in order.
    loaded_rest = [index for index in part.children if index not in pairs]
    stored_rest = sorted(set(range(len(stored))) - set(pairs.values()))
    if len(loaded_rest) == len(stored_rest) and (is_ordered or len(loaded_rest) == 1):
        pairs.update(zip(loaded_rest, stored_rest, strict=True))
    return pairs


def _agrees_with_stored(item: _Part, stored: JSON) -> bool:
    if isinstance(item.dumped, dict) and isinstance(stored, dict):
        names = _stored_names(item, stored)
        return all(
            _agrees_with_stored(child, stored[names[name]]) if name in names else item.has_default(name)
            for name, child in item.children.items())
    if isinstance(item.dumped, list) and isinstance(stored, list):
        return len(item.children) == len(stored) and all(map(_agrees_with_stored, item.children.values(), stored))
    kinds = {type(item.instance)} & _TEXT_PARSERS.keys()
    return bool(item.dumped == stored or (kinds and item.instance in _stored_traits(stored, kinds)))


def _loaded_traits(item: _Part) -> set[Hashable]:
    if isinstance(item.dumped, dict):
        names = (name for name in item.children if not item.has_default(name))
        return {
            (place, item.children[name].content) for name in names
            for place in (item.stored_name(name, {}), *item.written_names(name))}
    return {item.instance if type(item.instance) in _TEXT_PARSERS else item.content}


def _stored_traits(stored: JSON, kinds: set[type]) -> set[Hashable]:
    traits = _loaded_traits(_Part(None, stored))
    for kind in kinds if isinstance(stored, str) else ():
        with contextlib.suppress(ValueError):
            traits.add(_TEXT_PARSERS[kind](stored))
    return traits


def _pair_by_traits(firsts: Sequence[set[Hashable]], seconds: Sequence[set[Hashable]]) -> dict[int, int]:
    """Pairs the indexes of items that share a trait. Those that share the most go first, and then the nearest."""
    owners = collections.defaultdict(list)
    for index, traits in enumerate(seconds):
        for trait in traits:
            owners[trait].append(index)
    candidates = {
        (first, second) for first, traits in enumerate(firsts) for trait in traits
        if len(owners[trait]) <= _MAX_SHARING_ITEMS for second in owners[trait]}
    pairs: dict[int, int] = {}
    taken: set[int] = set()
    ranked = ((-len(firsts[one] & seconds[other]), abs(one - other), one, other) for one, other in candidates)
    for *_, first, second in sorted(ranked):
        if first not in pairs and second not in taken:
            pairs[first] = second
            taken.add(second)
    return pairs
