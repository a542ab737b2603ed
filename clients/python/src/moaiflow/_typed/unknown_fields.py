"""Adds to a model's JSON the fields of an earlier value that the model does not know.

It never loads the earlier value into the model, because validators can have side effects.
"""

from __future__ import annotations

import collections
import functools
import typing
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .model_fields import _model_fields, _ModelField
from .model_sources import _pair_by_traits

# The path of a scalar within an item, and its text.
_Leaf = tuple[tuple[Hashable, ...], str]


def _has_model(value: object) -> bool:
    if isinstance(value, (dict, list, tuple)):
        items = value.values() if isinstance(value, dict) else value
        return any(_has_model(item) for item in items if type(item) not in (str, int, float, bool))
    kind: Any = type(value)
    return value is not None and _model_fields(kind) is not None


def _keep_unknown_fields(source: object, encoded: JSON, earlier: JSON, *, is_merge: bool = False) -> None:
    """Changes `encoded`, which is the JSON of `source`. The plain dicts in `source` gain nothing.

    A model gains nothing from a value of another type, unless it is the whole document of a merge. Programs with
    unrelated models can share a document in that way.
    """
    keeper = _FieldKeeper(encoded if is_merge else None)
    keeper.keep(source, encoded, earlier, None)
    keeper.keep_in_moved_items()


@dataclass
class _Item:
    source: object
    encoded: JSON
    # The field that holds the item's list, if a model has it.
    field: _ModelField | None


class _FieldKeeper:
    def __init__(self, merged_document: JSON) -> None:
        self._merged_document = merged_document
        # The items that have come to a list and those that have left one, by the name and value of their key.
        self._added: dict[Hashable, list[_Item]] = collections.defaultdict(list)
        self._removed: dict[Hashable, list[JSON]] = collections.defaultdict(list)

    def keep(self, source: Any, encoded: JSON, earlier: JSON, field: _ModelField | None) -> None:
        if not isinstance(encoded, (dict, list)):
            return
        while getattr(source, "__pydantic_root_model__", False):
            source = source.root
        kind: Any = type(source)
        if isinstance(encoded, list):
            if isinstance(source, (list, tuple, collections.deque)) and len(source) == len(encoded):
                items = [_Item(*pair, field) for pair in zip(source, encoded, strict=True)]
                self._keep_in_list(items, earlier if isinstance(earlier, list) else [], field)
            return
        earlier = earlier if isinstance(earlier, dict) else {}
        if _model_fields(kind) is not None:
            self._keep_in_model(source, encoded, earlier, field)
        elif isinstance(source, Mapping) and len(source) == len(encoded):
            for (name, item), part in zip(encoded.items(), source.values(), strict=True):
                self.keep(part, item, earlier.get(name if isinstance(name, str) else str(name)), field)

    def keep_in_moved_items(self) -> None:
        for key, items in list(self._added.items()):
            earlier = self._removed.get(key, [])
            # Two lists can use the same IDs for different things, so the items must also be alike.
            if len(items) == len(earlier) == 1 and _pair_similar({0: items[0].encoded}, {0: earlier[0]}):
                self.keep(items[0].source, items[0].encoded, earlier[0], items[0].field)

    def _keep_in_model(
        self, source: object, encoded: dict[str, JSON], earlier: dict[str, JSON], holder: _ModelField | None
    ) -> None:
        model: Any = type(source)
        if holder is not None and _is_other_member(model, encoded, earlier, holder):
            return
        if encoded is not self._merged_document and _has_other_type(model, encoded, earlier):
            earlier = {}
        for each, new, old in _field_values(model, encoded, earlier):
            self.keep(getattr(source, each.attribute, None), new, old, each)
        known = _known_names(model)
        # A serializer that renames fields hides which stored names the model knows.
        if _ignores_other_fields(model) and known.issuperset(encoded):
            encoded.update({name: value for name, value in earlier.items() if name not in known})

    def _keep_in_list(self, items: list[_Item], earlier: list[JSON], field: _ModelField | None) -> None:
        key = "id" if field is None else field.item_key
        waiting = collections.defaultdict[Hashable, collections.deque[int]](collections.deque)
        for index, old in enumerate(earlier):
            if isinstance(old, (dict, list)):
                waiting[_identity_of_item(old, key)].append(index)
        unkeyed = {index: earlier[index] for index in waiting.pop(None, ())}
        rest: dict[int, JSON] = {}
        for index, item in enumerate(items):
            identity = _identity_of_item(item.encoded, key)
            if waiting.get(identity):
                self.keep(item.source, item.encoded, earlier[waiting[identity].popleft()], field)
            elif identity is not None:
                self._added[identity].append(item)
            elif isinstance(item.encoded, (dict, list)):
                rest[index] = item.encoded
        for index, old_index in _pair_similar(rest, unkeyed).items():
            self.keep(items[index].source, items[index].encoded, earlier[old_index], field)
        for identity, indexes in waiting.items():
            self._removed[identity] += (earlier[index] for index in indexes)


@functools.lru_cache(maxsize=1000)
def _known_names(model: Any) -> frozenset[str]:
    return frozenset(
        name for each in _model_fields(model) or ()
        for name in (each.dumped_name, *each.stored_names, *each.written_names))


def _ignores_other_fields(model: Any) -> bool:
    """A model that allows other fields has them all, and one that forbids them has read none."""
    config = getattr(model, "model_config", None) or getattr(model, "__pydantic_config__", {})
    has_alias_path = any(each.has_alias_path for each in _model_fields(model) or ())
    return config.get("extra") in (None, "ignore") and not has_alias_path


def _field_values(
    model: Any, encoded: dict[str, JSON], earlier: dict[str, JSON]
) -> Iterator[tuple[_ModelField, JSON, JSON]]:
    """Yields each field with its new and its earlier value, either of which can be absent."""
    for each in _model_fields(model) or ():
        name = each.dumped_name if each.dumped_name in encoded else each.attribute
        old = next((earlier[other] for other in (name, *each.stored_names) if other in earlier), _ABSENT)
        yield each, encoded.get(name, _ABSENT), old


def _has_other_type(model: Any, encoded: dict[str, JSON], earlier: dict[str, JSON]) -> bool:
    """Whether the model cannot read the earlier value, and has none of its content.

    An earlier version of the model can also lack a field or have another tag, but it passes on some content.
    """
    values = [(each, new, old) for each, new, old in _field_values(model, encoded, earlier) if new is not _ABSENT]
    is_unreadable = any(
        each.is_required if old is _ABSENT else _is_tag(each.annotation) and old != new for each, new, old in values)
    return is_unreadable and not _converts_input(model) and not any(_share_content(new, old) for _, new, old in values)


def _converts_input(model: Any) -> bool:
    """Whether a validator sees the stored value first, and may fill the fields from others."""
    validators = getattr(getattr(model, "__pydantic_decorators__", None), "model_validators", {})
    return any(each.info.mode != "after" for each in validators.values())


def _share_content(new: JSON, old: JSON) -> bool:
    """Whether both have the same scalar in one place. Null and an empty string do not count."""
    if isinstance(new, dict) and isinstance(old, dict):
        return any(_share_content(item, old.get(name)) for name, item in new.items())
    if isinstance(new, list) and isinstance(old, list):
        return any(map(_share_content, new, old))
    return new not in (None, "") and bool(new == old)


def _is_other_member(model: Any, encoded: dict[str, JSON], earlier: dict[str, JSON], holder: _ModelField) -> bool:
    """Whether the earlier value belongs to another member of the field's union."""
    rivals = [each for each in _models_in(holder.annotation) if not issubclass(model, each)]
    if not rivals:
        return False
    foreign = earlier.keys() - _known_names(model)
    tags = [each.dumped_name for each in _model_fields(model) or () if _is_tag(each.annotation)]
    return any(foreign & _known_names(each) for each in rivals) or any(
        name in earlier and earlier[name] != encoded.get(name) for name in tags)


def _is_tag(annotation: object) -> bool:
    return typing.get_origin(annotation) is typing.Literal and len(typing.get_args(annotation)) == 1


def _models_in(annotation: Any) -> Iterator[type]:
    if arguments := typing.get_args(annotation):
        for argument in arguments:
            yield from _models_in(argument)
    elif isinstance(annotation, type) and _model_fields(annotation) is not None:
        yield annotation


def _identity_of_item(item: JSON, key: str) -> Hashable:
    value = item.get(key) if isinstance(item, dict) else None
    return None if value is None else (key, str(value))


def _scalars_of(value: JSON, path: tuple[Hashable, ...] = ()) -> Iterator[_Leaf]:
    if isinstance(value, (dict, list)):
        for name, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _scalars_of(item, (*path, name))
    else:
        yield path, str(value)


def _pair_similar(news: dict[int, JSON], olds: dict[int, JSON]) -> dict[int, int]:
    """Pairs each item with an earlier one that is equal, or else with one of whose values it keeps at least half."""
    new_leaves = {index: frozenset(_scalars_of(item)) for index, item in news.items()}
    known = {path for leaves in new_leaves.values() for path, _ in leaves}
    old_leaves = {
        index: frozenset(leaf for leaf in _scalars_of(item) if leaf[0] in known) for index, item in olds.items()}
    waiting = collections.defaultdict[Hashable, collections.deque[int]](collections.deque)
    for index, leaves in old_leaves.items():
        waiting[leaves].append(index)
    pairs = {index: waiting[leaves].popleft() for index, leaves in new_leaves.items() if waiting.get(leaves)}
    new_rest = [index for index in news if index not in pairs]
    old_rest = sorted(olds.keys() - pairs.values())
    found = _pair_by_traits([set(new_leaves[each]) for each in new_rest], [set(old_leaves[each]) for each in old_rest])
    candidates = {new_rest[first]: old_rest[second] for first, second in found.items()}
    # An item without a rare value can still be in its old place.
    in_place = set(new_rest).intersection(old_rest).difference(candidates, candidates.values())
    return pairs | {
        new: old for new, old in (candidates | {index: index for index in in_place}).items()
        if 2 * len(new_leaves[new] & old_leaves[old]) >= len(old_leaves[old])}
