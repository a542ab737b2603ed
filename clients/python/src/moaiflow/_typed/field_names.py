"""Lets a model read a field with a one-way alias under the name that a write of the whole model gives it.

Such a field has two names in stored values, because a copy adds it under the name that the model reads. If both are
stored, the name that the model reads wins.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from .._core.models import JSON
from .core_schemas import _all_schemas, _core_schema, _CoreSchema, _inner_schemas, _unwrapped_schema

_FIELD_LISTS = ("model-fields", "dataclass-args", "typed-dict")
_WRAPPED_SCHEMAS = ("schema", "json_schema", "lax_schema", "arguments_schema")


@dataclass(frozen=True)
class _FieldNames:
    attribute: str
    schema: _CoreSchema
    # In order of preference. An AliasPath has only its first name here.
    read: tuple[str, ...]
    # The names in a write of the whole model, and those of them that another field reads.
    written: tuple[str, ...]
    taken: tuple[str, ...]

    @property
    def others(self) -> tuple[str, ...]:
        """The names that also mean this field, beside the one that a copy adds."""
        return tuple(name for name in self.written if name != self.read[0] and name not in self.taken)


def _field_names(fields: Mapping[str, _CoreSchema], config: Mapping[str, Any]) -> list[_FieldNames]:
    paths = {name: _read_paths(name, field, config) for name, field in fields.items()}
    readable = {path[0] for each in paths.values() for path in each}
    found = []
    for name, declared in fields.items():
        read = tuple(path[0] for path in paths[name])
        written = [declared.get("serialization_alias", name)]
        # Outside a model, a dataclass is written without its aliases.
        if declared.get("type") == "dataclass-field" and name not in written:
            written.append(name)
        if declared.get("serialization_exclude") or any(len(path) > 1 for path in paths[name]):
            written = []
        taken = tuple(each for each in written if each in readable and each not in read)
        found.append(_FieldNames(name, declared.get("schema", {}), read, tuple(written), taken))
    return found


def _read_paths(name: str, field: _CoreSchema, config: Mapping[str, Any]) -> list[list[Any]]:
    alias = field.get("validation_alias", name) if config.get("validate_by_alias") is not False else name
    paths = [[alias]] if isinstance(alias, str) else alias if isinstance(alias[0], list) else [alias]
    return [*paths, [name]] if config.get("validate_by_name") or config.get("populate_by_name") else paths


def _named_fields(schema: _CoreSchema) -> dict[str, _CoreSchema]:
    fields = schema.get("fields", {})
    return fields if isinstance(fields, dict) else {field["name"]: field for field in fields}


@dataclass(frozen=True)
class _Readable:
    value: JSON
    # How well the stored value fits the schema, which selects the member of a union.
    fit: float = 0
    # The fields whose names have different values: each field, the name that is read and the name that is ignored.
    hidden: tuple[tuple[str, str, str], ...] = ()


_Results = dict[tuple[int, int], _Readable]


class _NameReader:
    def __init__(self, root: _CoreSchema) -> None:
        self._root = root
        self._definitions = {each["ref"]: each for each, _ in _all_schemas(root) if "ref" in each}
        self._classes = {
            id(each): (_field_names(_named_fields(each), config), config) for each, config in _all_schemas(root)
            if each.get("type") in _FIELD_LISTS}
        self.has_other_names = any(field.others for fields, _ in self._classes.values() for field in fields)

    def readable(self, stored: JSON) -> _Readable:
        """Gives each field the name that its model reads, at any depth. Does not change `stored`."""
        return self._convert(stored, self._root, {}) if self.has_other_names else _Readable(stored)

    def _convert(self, value: JSON, schema: _CoreSchema, results: _Results) -> _Readable:
        if not isinstance(value, (dict, list)):
            return _Readable(value)
        # Without this cache, a recursive union would take exponential time.
        key = (id(value), id(schema))
        if key not in results:
            results[key] = self._convert_container(value, schema, results)
        return results[key]

    def _convert_container(self, value: JSON, schema: _CoreSchema, results: _Results) -> _Readable:
        kind = schema.get("type")
        if kind == "definition-ref":
            return self._convert(value, self._definitions[schema["schema_ref"]], results)
        if kind in ("union", "tagged-union"):
            members = (self._convert(value, member, results) for member in _inner_schemas(schema))
            return max(members, key=lambda member: member.fit)
        if kind == "chain":
            return self._convert(value, schema["steps"][0], results)
        for name in _WRAPPED_SCHEMAS:
            if isinstance(schema.get(name), dict):
                return self._convert(value, schema[name], results)
        if isinstance(value, dict) and kind in _FIELD_LISTS:
            return self._convert_fields(value, schema, results)
        if isinstance(value, dict) and (kind in ("any", "dict") or "values_schema" in schema):
            inner = schema.get("values_schema")
            parts = [self._convert(item, inner, results) if inner else _Readable(item) for item in value.values()]
            return _joined({name: part.value for name, part in zip(value, parts, strict=True)}, parts, len(value))
        if isinstance(value, list) and kind not in _FIELD_LISTS and (schemas := _item_schemas(schema)):
            parts = [
                self._convert(item, schemas[min(index, len(schemas) - 1)], results) for index, item in enumerate(value)]
            return _joined([part.value for part in parts], parts, 0)
        return _Readable(value, 0 if kind in ("any", "list", "function-plain") else -math.inf)

    def _convert_fields(self, stored: dict[str, JSON], schema: _CoreSchema, results: _Results) -> _Readable:
        fields, config = self._classes[id(schema)]
        ignores_extras = (schema.get("extra_behavior") or config.get("extra_fields_behavior") or "ignore") == "ignore"
        value = dict(stored)
        parts = []
        for each in fields:
            names = [name for name in (*each.read, *each.others) if name in stored]
            if not names:
                is_required = each.schema.get("type") != "default" and schema["type"] != "typed-dict"
                parts.append(_Readable(None, -math.inf if is_required else 0))
                continue
            name, item = names[0], stored[names[0]]
            part = self._convert(item, each.schema, results)
            is_read = name in each.read
            # Where it does no harm, the written name stays, because a program's own validator may look for it.
            for other in () if ignores_extras else set(each.others) - {name if is_read else None}:
                value.pop(other, None)
            value[name if is_read else each.read[0]] = part.value
            place = f"{config.get('title', 'TypedDict')}.{each.attribute}"
            hidden = tuple(
                (place, name, other) for other in each.written
                if other in names and other not in each.taken and stored[other] != item)
            # A member that reads the name itself is preferred.
            fit = (1 if is_read else 0.99) if _fits_literal(item, each.schema) else -math.inf
            parts += [part, _Readable(None, fit, hidden)]
        if extras := schema.get("extras_schema"):
            for name in value.keys() - {name for each in fields for name in each.read}:
                parts.append(self._convert(stored[name], extras, results))
                value[name] = parts[-1].value
        return _joined(value, parts, 0)


@functools.lru_cache(maxsize=1000)
def _name_reader(model: Any) -> _NameReader:
    return _NameReader(_core_schema(model))


def _joined(value: JSON, parts: Iterable[_Readable], fit: float) -> _Readable:
    hidden: dict[tuple[str, str, str], None] = {}
    for part in parts:
        fit += part.fit
        hidden |= dict.fromkeys(part.hidden)
    return _Readable(value, fit, tuple(hidden))


def _item_schemas(schema: _CoreSchema) -> list[_CoreSchema]:
    """The last schema also applies to all further items. A named tuple has arguments or fields."""
    items = schema.get("items_schema") or schema.get("arguments_schema") or schema.get("fields") or []
    return items if isinstance(items, list) else [items]


def _fits_literal(value: JSON, schema: _CoreSchema) -> bool:
    expected = _unwrapped_schema(schema).get("expected")
    return expected is None or value is None or value in [getattr(each, "value", each) for each in expected]
