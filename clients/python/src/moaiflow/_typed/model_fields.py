"""Describes the fields of pydantic models and dataclasses in the same way."""

from __future__ import annotations

import dataclasses
import functools
import typing
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, get_args

from .._core.numeric_strings import _NUMERIC_STRING_TYPES
from .merge_rules import MergeRule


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
    # Its names in a write of the whole model, unless another field reads them. A copy also finds it under these.
    written_names: tuple[str, ...] = ()
    # Whether its type names a Decimal, a timedelta or the like, outside nested classes.
    declares_quantity: bool = False
    annotation: Any = field(default=None, compare=False)
    is_required: bool = False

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
        found = [_pydantic_field(model, name, info) for name, info in fields.items()]
        readable = {name for each in found for name in each.stored_names}
        return tuple(
            dataclasses.replace(each, written_names=tuple(
                name for name in each.written_names if name in each.stored_names or name not in readable))
            for each in found)
    if not dataclasses.is_dataclass(model):
        return None
    try:
        hints = typing.get_type_hints(model, include_extras=True)
    except NameError:
        hints = {}
    return tuple(
        _ModelField(
            each.name, each.name, (each.name,), each.default, each.default_factory, _item_key([hints.get(each.name)]),
            declares_quantity=_names_quantity(hints.get(each.name)), annotation=hints.get(each.name),
            is_required=each.init and each.default is each.default_factory is dataclasses.MISSING)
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
        _item_key([*info.metadata, info.annotation]), any(len(path) > 1 for path in paths),
        (dumped_name, name) if dataclasses.is_dataclass(model) else (dumped_name,), _names_quantity(info.annotation),
        info.annotation, info.is_required())


def _names_quantity(annotation: object) -> bool:
    return annotation in _NUMERIC_STRING_TYPES or any(map(_names_quantity, get_args(annotation)))


def _item_key(annotations: Iterable[object]) -> str:
    pending = list(annotations)
    for each in pending:
        if isinstance(each, MergeRule) and each.key:
            return each.key
        pending += get_args(each)
    return "id"
