"""Describes the fields of pydantic models and dataclasses in the same way."""

from __future__ import annotations

import collections
import dataclasses
import functools
import typing
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, get_args

from ._merge_rules import MergeRule
from ._models import JSON


@dataclass(frozen=True)
class _ModelField:
    attribute: str
    # The field's name in a dump, and the names under which the model reads it, in order of preference.
    dumped_name: str
    stored_names: tuple[str, ...]
    default: Any
    default_factory: Any
    # The field that identifies the items, if this field is a list.
    item_key: str
    # Whether it can be read from a nested place, to which a copy cannot write.
    has_alias_path: bool = False

    def has_default(self, instance: object) -> bool:
        """Whether a reader gets the same value if the field is not stored. A factory's result usually varies."""
        value = getattr(instance, self.attribute, None)
        kind: object = type(value)
        if self.default_factory is not kind:
            return kind is type(self.default) and bool(value == self.default)
        fields = _model_fields(kind)
        if fields is None:
            return isinstance(value, (list, dict, set, frozenset, tuple)) and not value
        return all(each.has_default(value) for each in fields)


@functools.lru_cache(maxsize=1000)
def _model_fields(model: Any) -> tuple[_ModelField, ...] | None:
    """Returns None for any other class."""
    if hasattr(model, "__pydantic_validator__"):
        fields = getattr(model, "__pydantic_fields__", None) or getattr(model, "model_fields", {})
        return tuple(_pydantic_field(model, name, info) for name, info in fields.items())
    if not dataclasses.is_dataclass(model):
        return None
    try:
        hints = typing.get_type_hints(model, include_extras=True)
    except NameError:
        hints = {}
    return tuple(
        _ModelField(
            each.name, each.name, (each.name,), each.default, each.default_factory, _item_key([hints.get(each.name)]))
        for each in dataclasses.fields(model))


def _pydantic_field(model: Any, name: str, info: Any) -> _ModelField:
    config = getattr(model, "model_config", None) or getattr(model, "__pydantic_config__", {})
    alias = (info.validation_alias or info.alias) if config.get("validate_by_alias", True) else None
    paths = [getattr(choice, "path", [choice]) for choice in getattr(alias, "choices", [alias or name])]
    by_name = [name] if config.get("populate_by_name") or config.get("validate_by_name") else []
    dumped_name = info.serialization_alias or info.alias or name
    stored_names = (*(path[0] for path in paths if len(path) == 1), *by_name) or (dumped_name,)
    return _ModelField(
        name, dumped_name, stored_names, info.default, info.default_factory,
        _item_key([*info.metadata, info.annotation]), any(len(path) > 1 for path in paths))


def _with_readable_names(instance: Any, dumped: JSON) -> JSON:
    """Gives each field in the dump of an instance the name under which its model reads it, as a copy does."""
    if not isinstance(dumped, (dict, list)):
        return dumped
    while getattr(instance, "__pydantic_root_model__", False):
        instance = instance.root
    if isinstance(dumped, list):
        if isinstance(instance, (list, tuple, set, frozenset, collections.deque)) and len(instance) == len(dumped):
            return list(map(_with_readable_names, instance, dumped))
        return dumped
    if isinstance(instance, Mapping) and len(instance) == len(dumped):
        return dict(zip(dumped, map(_with_readable_names, instance.values(), dumped.values()), strict=True))
    model: Any = type(instance)
    fields = {each.dumped_name: each for each in _model_fields(model) or ()}
    renamed = {}
    for name, item in dumped.items():
        if field := fields.get(name):
            renamed[field.stored_names[0]] = _with_readable_names(getattr(instance, field.attribute, None), item)
        else:
            renamed[name] = item
    return renamed


def _item_key(annotations: Iterable[object]) -> str:
    pending = list(annotations)
    for each in pending:
        if isinstance(each, MergeRule) and each.key:
            return each.key
        pending += get_args(each)
    return "id"
