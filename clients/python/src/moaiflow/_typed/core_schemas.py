"""Reads pydantic's core schemas, which say how a type is validated and serialized. It does not import pydantic."""

from __future__ import annotations

import functools
import sys
from collections.abc import Iterator
from typing import Any

_CoreSchema = dict[str, Any]

_SCHEMA_COLLECTIONS = ("choices", "definitions", "fields", "steps")


def _is_pydantic_type(model: object) -> bool:
    """Whether it is a model or a dataclass of pydantic 2."""
    return hasattr(model, "__pydantic_validator__")


@functools.lru_cache(maxsize=1000)
def _adapter_for(model: Any) -> Any:
    return sys.modules["pydantic"].TypeAdapter(model)


def _core_schema(model: Any) -> _CoreSchema:
    # Reading the placeholder of a model with `defer_build` builds the schema.
    return dict(_adapter_for(model).core_schema)


def _inner_schemas(schema: _CoreSchema) -> Iterator[_CoreSchema]:
    for name, part in schema.items():
        if name in _SCHEMA_COLLECTIONS or name.endswith("schema"):
            is_named = name in _SCHEMA_COLLECTIONS and isinstance(part, dict)
            for each in part.values() if is_named else part if isinstance(part, list) else [part]:
                # The member of a union can have a label.
                inner = each[0] if isinstance(each, tuple) else each
                if isinstance(inner, dict):
                    yield inner


def _all_schemas(schema: _CoreSchema, config: _CoreSchema | None = None) -> Iterator[tuple[_CoreSchema, _CoreSchema]]:
    """Yields the schema and all that it contains, each with the config that applies to it."""
    config = schema.get("config", config) or {}
    yield schema, config
    for inner in _inner_schemas(schema):
        yield from _all_schemas(inner, config)


def _has_own_serializer(schema: _CoreSchema) -> bool:
    """Whether the program chooses the JSON. pydantic's serializers for paths, URLs and the like write what it reads."""
    serializer = schema.get("serialization", {})
    return serializer.get("type") == "format" or _is_programs_function(serializer.get("function"))


def _has_own_validator(schema: _CoreSchema) -> bool:
    function = schema.get("function")
    validator = function.get("function") if isinstance(function, dict) else None
    # pydantic builds some containers by calling their class.
    return _is_programs_function(validator) and getattr(validator, "__module__", None) != "collections"


def _runs_hooks(root: _CoreSchema) -> bool:
    """Whether reading an instance's JSON can call the program's own code, which may have side effects."""
    return any(_has_hook(schema) for schema, _ in _all_schemas(root))


def _has_hook(schema: _CoreSchema) -> bool:
    if _has_own_validator(schema) or schema.get("post_init") or schema.get("custom_init"):
        return True
    if schema.get("type") in ("model", "dataclass"):
        return hasattr(schema["cls"], "__del__") or schema["cls"].__new__ is not object.__new__ or (
            _has_own_serializer(schema) and _has_default_factory(schema))
    # A default factory runs only for a field that the JSON lacks.
    is_omitted = schema.get("serialization_exclude") or "serialization_exclude_if" in schema
    return bool(is_omitted or schema.get("init") is False) and _has_default_factory(schema)


def _has_default_factory(root: _CoreSchema) -> bool:
    return any(schema.get("default_factory") not in (None, dict, list, set) for schema, _ in _all_schemas(root))


def _is_programs_function(function: object) -> bool:
    while isinstance(function, functools.partial):
        function = function.func
    module = getattr(function, "__module__", None) or ""
    return function is not None and module.partition(".")[0] != "pydantic"


@functools.lru_cache(maxsize=1000)
def _can_hold_numeric_strings(model: Any) -> bool:
    """Whether a pydantic type declares a quantity that it can store as a string."""
    return any(
        schema["type"] in ("decimal", "timedelta")
        or (_has_own_serializer(schema) and _unwrapped_schema(schema)["type"] in ("int", "float"))
        for schema, _ in _all_schemas(_core_schema(model)) if "type" in schema)


def _unwrapped_schema(schema: _CoreSchema) -> _CoreSchema:
    """The schema without its default, its validators and its None."""
    while schema["type"] in ("default", "nullable", "function-before", "function-after", "function-wrap"):
        schema = schema["schema"]
    return schema
