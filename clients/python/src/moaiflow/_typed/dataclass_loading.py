"""Builds dataclasses from JSON and checks their types, with only the standard library."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import decimal
import enum
import json
import typing
import uuid
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from types import UnionType
from typing import Any, Literal, get_args

from .._core.models import JSON
from .._core.numeric_strings import _parse_decimal, _parse_duration
from .._diffs.patches import _escape_segment, _is_same

# Takes a value and its path, and raises ValueError if the value does not fit.
_Loader = Callable[[JSON, str], Any]

_TEXT_PARSERS: dict[object, Callable[[str], object]] = {
    # Python 3.10 does not read the suffix Z.
    datetime.datetime: lambda text: datetime.datetime.fromisoformat(text.replace("Z", "+00:00")),
    datetime.time: lambda text: datetime.time.fromisoformat(text.replace("Z", "+00:00")),
    datetime.date: datetime.date.fromisoformat,
    datetime.timedelta: _parse_duration,
    decimal.Decimal: _parse_decimal,
    uuid.UUID: uuid.UUID,
}


class _DataclassLoaders:
    def __init__(self) -> None:
        # A dataclass can contain itself.
        self._classes: dict[type, _Loader] = {}

    def loader(self, hint: Any) -> _Loader:
        """Raises TypeError if the type is not supported."""
        kind = typing.get_origin(hint) or hint
        arguments = get_args(hint)
        if hint is Any or hint is object:
            return lambda value, _: deepcopy(value)
        if isinstance(hint, typing.NewType):
            return self.loader(hint.__supertype__)
        if kind is typing.Union or kind is UnionType:
            return _union_loader([self.loader(argument) for argument in arguments])
        if kind is Literal or isinstance(hint, enum.EnumMeta):
            return _choice_loader(arguments or list(hint))
        if hint in (str, int, float, bool, type(None)) or hint in _TEXT_PARSERS:
            return lambda value, path: _load_scalar(hint, value, path)
        if kind is tuple and arguments and arguments[-1] is not Ellipsis:
            return _tuple_loader([self.loader(argument) for argument in arguments])
        if kind in (list, tuple, set, frozenset, Sequence):
            return _items_loader(list if kind is Sequence else kind, self.loader(arguments[0] if arguments else Any))
        if kind in (dict, Mapping):
            names, values = arguments or (str, Any)
            return _dict_loader(self.loader(names), self.loader(values))
        if isinstance(hint, type) and dataclasses.is_dataclass(hint):
            return self._classes.get(hint) or self._class_loader(hint)
        raise TypeError(f"a dataclass in a copy cannot have a field of type {hint!r}; use a pydantic model")

    def _class_loader(self, model: type[Any]) -> _Loader:
        loaders: dict[str, _Loader] = {}
        fields = dataclasses.fields(model)

        def load(value: JSON, path: str) -> Any:
            if not isinstance(value, dict):
                raise _misfit(value, path, "an object")
            for each in fields:
                is_required = each.default is dataclasses.MISSING and each.default_factory is dataclasses.MISSING
                if each.init and is_required and each.name not in value:
                    raise ValueError(f"{path}/{each.name}: the field is required")
            found = {name: each(value[name], f"{path}/{name}") for name, each in loaders.items() if name in value}
            late = {each.name: found.pop(each.name) for each in fields if not each.init and each.name in found}
            instance = model(**found)
            for name, item in late.items():
                object.__setattr__(instance, name, item)
            return instance

        self._classes[model] = load
        try:
            hints = typing.get_type_hints(model)
        except NameError as error:
            raise TypeError(f"the types of {model.__name__} must be defined at module level: {error}") from error
        loaders.update({each.name: self.loader(hints[each.name]) for each in fields})
        return load


def _load_scalar(kind: type, value: JSON, path: str) -> object:
    if type(value) is kind:
        return value
    if (kind is float and type(value) is int) or (kind is int and type(value) is float and value.is_integer()):
        return kind(value)
    if kind is decimal.Decimal and type(value) in (int, float):
        return decimal.Decimal(str(value))
    if kind in _TEXT_PARSERS and isinstance(value, str):
        with contextlib.suppress(ValueError):
            return _TEXT_PARSERS[kind](value)
    raise _misfit(value, path, "None" if kind is type(None) else kind.__name__)


def _choice_loader(choices: Sequence[Any]) -> _Loader:
    stored = [choice.value if isinstance(choice, enum.Enum) else choice for choice in choices]

    def load(value: JSON, path: str) -> Any:
        for choice, each in zip(choices, stored, strict=True):
            if _is_same(each, value):
                return choice
        raise _misfit(value, path, f"one of {stored!r}")

    return load


def _union_loader(loaders: list[_Loader]) -> _Loader:
    def load(value: JSON, path: str) -> Any:
        fitting = []
        problems = []
        for each in loaders:
            try:
                fitting.append(each(value, path))
            except ValueError as error:
                problems.append(str(error))
        if not fitting:
            raise ValueError(", or ".join(problems))
        return max(fitting, key=lambda loaded: _closeness(loaded, value))

    return load


def _closeness(loaded: Any, value: JSON) -> int:
    """Prefers the dataclass that knows the most fields, and a value that needs no conversion."""
    if dataclasses.is_dataclass(loaded):
        return sum(each.name in value for each in dataclasses.fields(loaded))
    return type(loaded) is type(value)


def _items_loader(kind: Callable[[Any], object], item: _Loader) -> _Loader:
    def load(value: JSON, path: str) -> object:
        if not isinstance(value, list):
            raise _misfit(value, path, "a list")
        return kind(item(each, f"{path}/{index}") for index, each in enumerate(value))

    return load


def _tuple_loader(items: list[_Loader]) -> _Loader:
    def load(value: JSON, path: str) -> object:
        if not isinstance(value, list) or len(value) != len(items):
            raise _misfit(value, path, f"a list of {len(items)} items")
        return tuple(item(value[index], f"{path}/{index}") for index, item in enumerate(items))

    return load


def _dict_loader(name_loader: _Loader, item: _Loader) -> _Loader:
    def load_name(name: str, path: str) -> object:
        try:
            return name_loader(name, path)
        except ValueError:
            # JSON stores a number as a string when it is a name.
            with contextlib.suppress(ValueError):
                return name_loader(json.loads(name), path)
            raise

    def load(value: JSON, path: str) -> object:
        if not isinstance(value, dict):
            raise _misfit(value, path, "an object")
        paths = {name: f"{path}/{_escape_segment(name)}" for name in value}
        return {load_name(name, paths[name]): item(each, paths[name]) for name, each in value.items()}

    return load


def _misfit(value: JSON, path: str, expected: str) -> ValueError:
    return ValueError(f"{path or 'the value'}: expected {expected}, but found {value!r:.60}")
