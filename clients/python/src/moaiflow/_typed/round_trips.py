"""Finds the fields that a model does not read back as it wrote them, and warns about them."""

from __future__ import annotations

import collections
import contextlib
import functools
import json
import math
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from .._core.errors import _log
from .core_schemas import (
    _all_schemas,
    _core_schema,
    _CoreSchema,
    _has_own_serializer,
    _has_own_validator,
    _inner_schemas,
    _unwrapped_schema,
)
from .field_names import _field_names, _FieldNames, _name_reader, _named_fields, _NameReader, _read_paths
from .merge_rules import MergeRule
from .model_fields import _model_fields
from .samples import _Sampler

_CLASS_SCHEMAS = ("model", "dataclass", "typed-dict")


def _warn_of_lossy_fields(model: Any) -> None:
    """Warns before any value exists. A field that only some values break is left to `_warn_of_changed_fields`."""
    for place, problem in _lossy_fields(model).items():
        _log.warning("%s may not be read back as it is written, because %s", place, problem)


_warn_once_of_lossy_fields = functools.lru_cache(maxsize=1000)(_warn_of_lossy_fields)


def _warn_of_changed_fields(written: object, read: object) -> None:
    model: Any = type(written)
    for place in _changed_fields(written, read, model.__name__):
        _warn_of_field(
            model, place,
            "was written, but reads back as another value; check its type, default, serializer and validators")


@functools.lru_cache(maxsize=1000)
def _warn_of_field(_model: type, field: str, problem: str) -> None:
    """Warns once for each field. The message has no value, which could be a secret."""
    _log.warning("%s %s", field, problem)


def _changed_fields(written: Any, read: Any, field: str) -> Iterator[str]:
    """`field` is the innermost field that holds the two values."""
    # The comparison of an arbitrary class can fail.
    with contextlib.suppress(Exception):
        if written == read or isinstance(written, Iterator) or (isinstance(written, float) and math.isnan(written)):
            return
    kind: Any = type(written)
    if (fields := _model_fields(kind)) is not None and _generic_origin(written) is _generic_origin(read):
        for name in [*(each.attribute for each in fields), "model_extra"]:
            values = (getattr(written, name, None), getattr(read, name, None))
            yield from _changed_fields(*values, f"{kind.__name__}.{name}")
    elif isinstance(written, collections.OrderedDict) and isinstance(read, Mapping) and list(written) != list(read):
        yield field
    elif isinstance(written, Mapping) and isinstance(read, Mapping) and written.keys() == read.keys():
        for name, item in written.items():
            yield from _changed_fields(item, read[name], field)
    elif isinstance(written, (list, tuple, collections.deque)) and type(read) is kind and len(written) == len(read):
        for item, other in zip(written, read, strict=True):
            yield from _changed_fields(item, other, field)
    else:
        yield field


def _generic_origin(instance: object) -> object:
    return getattr(instance, "__pydantic_generic_metadata__", {}).get("origin") or type(instance)


@functools.lru_cache(maxsize=1000)
def _lossy_fields(model: Any) -> dict[str, str]:
    """Returns the problem of each such field, by the names of its class and its attribute."""
    root = _core_schema(model)
    probe = _RoundTripProbe(root.get("definitions", []))
    problems: dict[str, str] = {}
    classes = {
        schema.get("cls", id(schema)): (schema, config) for schema, config in _all_schemas(root)
        if schema.get("type") in _CLASS_SCHEMAS}
    keys = {rule.key for rule in _merge_rules_in(root)}
    for schema, config in classes.values():
        owner = getattr(schema.get("cls"), "__name__", "TypedDict")
        if schema["type"] == "model" and _has_own_serializer(schema):
            problems |= {owner: problem} if (problem := probe.model_problem(schema)) else {}
            continue
        fields = _fields_of_class(schema)
        for names in _field_names(fields, config):
            name, each = names.attribute, fields[names.attribute]
            if problem := (
                _declared_problem(name, each, config) or _alias_problem(schema, names, keys)
                or probe.problem(name, each["schema"], config)
            ):
                problems[f"{owner}.{name}"] = problem
    return problems


def _fields_of_class(schema: _CoreSchema) -> dict[str, _CoreSchema]:
    if schema.get("root_model"):
        return {"root": schema}
    return _named_fields(_unwrapped_schema(schema.get("schema", schema)))


def _declared_problem(name: str, field: _CoreSchema, config: _CoreSchema) -> str | None:
    if field.get("serialization_exclude") or field.get("init_only"):
        return "it is left out of the model's JSON; remove exclude=True, or make it a private attribute"
    if any(len(path) > 1 for path in _read_paths(name, field, config)):
        return "it has an AliasPath; use a nested model"
    return None


def _alias_problem(owner: _CoreSchema, names: _FieldNames, keys: set[str | None]) -> str | None:
    """`keys` are the fields by which merge rules match the items of lists."""
    advice = "give it one alias for both"
    if names.taken:
        return f"it is written as {names.taken[0]!r}, which another field reads; give it another alias"
    if not names.others:
        return None
    problem = f"it is written as {names.others[0]!r} but read as {names.read[0]!r}"
    if any(_merge_rules_in(names.schema)) or keys & {*names.read, *names.others}:
        return f"{problem}, and a merge rule cannot combine changes under different names; {advice}"
    # The instances of other classes do not show their fields' aliases, so a copy cannot follow the stored name.
    if not hasattr(owner.get("cls"), "__pydantic_validator__") and names.written[0] not in names.read:
        return f"{problem}; {advice}"
    return None


def _merge_rules_in(root: _CoreSchema) -> Iterator[MergeRule]:
    for schema, _ in _all_schemas(root):
        for hook in (schema.get("metadata") or {}).get("pydantic_js_annotation_functions", ()):
            if isinstance(rule := getattr(hook, "__self__", None), MergeRule):
                yield rule


class _RoundTripProbe:
    """Writes and reads sample values with the model's own serializers."""

    def __init__(self, definitions: list[_CoreSchema]) -> None:
        self._definitions = definitions
        self._sampler = _Sampler(definitions)

    def model_problem(self, schema: _CoreSchema) -> str | None:
        model = schema["cls"]
        for instance in self._sampler.instances(schema):
            if problem := _round_trip_problem(
                instance, lambda value: value.model_dump(mode="json", by_alias=True, round_trip=True),
                lambda text: model.model_validate_json(
                    json.dumps(_name_reader(model).readable(json.loads(text)).value)),
            ):
                return f"after its serializer, {problem}"
        return None

    def problem(self, name: str, schema: _CoreSchema, config: _CoreSchema) -> str | None:
        parts = list(_schemas_of_field(schema))
        if any(part["type"] == "generator" for part in parts):
            return "an Iterable is used up when it is written; make it a list"
        # A validator can have side effects, so it gets invented values only if it must undo a serializer.
        if any(map(_has_own_validator, parts)) and not any(map(_has_own_serializer, parts)):
            return None
        samples = self._sampler.samples(schema)
        default = schema.get("default", ...)
        has_plain_default = type(default) in (type(None), bool, int, str) and not schema.get(
            "validate_default", config.get("validate_default"))
        if not (samples or has_plain_default):
            return None
        core = sys.modules["pydantic_core"]
        # A field serializer needs an enclosing object.
        holder: _CoreSchema = {
            "type": "typed-dict", "fields": {name: {"type": "typed-dict-field", "schema": schema, "required": False}},
            "config": config}
        if any(part["type"] in ("definition-ref", *_CLASS_SCHEMAS) for part in parts):
            holder = {"type": "definitions", "schema": holder, "definitions": self._definitions}
        validator, serializer = core.SchemaValidator(holder, config), core.SchemaSerializer(holder, config)
        names = _NameReader(holder)

        def write(value: object) -> Any:
            dumped = serializer.to_python({name: value}, mode="json", by_alias=True, round_trip=True, warnings=False)
            return dumped[name]

        def read(text: str) -> Any:
            return validator.validate_json(json.dumps(names.readable({name: json.loads(text)}).value))[name]

        for sample in samples:
            with contextlib.suppress(Exception):
                if problem := _round_trip_problem(validator.validate_python({name: sample})[name], write, read):
                    return f"{problem}; use a type and a serializer that keep the value"
        if has_plain_default and _round_trip_problem(default, write, read):
            return f"its default {default!r} does not fit its type; change one of them"
        return None


def _schemas_of_field(schema: _CoreSchema) -> Iterator[_CoreSchema]:
    """Does not enter nested classes."""
    if "type" in schema:
        yield schema
    if schema.get("type") not in _CLASS_SCHEMAS:
        for inner in _inner_schemas(schema):
            yield from _schemas_of_field(inner)


def _round_trip_problem(value: object, write: Callable[[Any], Any], read: Callable[[str], Any]) -> str | None:
    try:
        # The hub sorts the fields of an object.
        text = json.dumps(write(value), ensure_ascii=False, sort_keys=True)
    except Exception:  # noqa: BLE001, because a real write raises this error too, or has the other fields that it needs
        return None
    try:
        again = read(text)
    except ValueError:
        return f"it cannot read {text:.100}, which it writes for {value!r:.100}"
    except Exception:  # noqa: BLE001, because a validator can need the other fields
        return None
    if any(_changed_fields(value, again, "the value")):
        return f"{value!r:.100} is written as {text:.100} and read as {again!r:.100}"
    return None
