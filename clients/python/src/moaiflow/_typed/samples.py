"""Invents values for a core schema of pydantic. Most of them fit, but a constraint or a validator can reject any."""

from __future__ import annotations

import collections
import contextlib
import datetime
import decimal
import uuid
from typing import Any

from .core_schemas import _CoreSchema, _inner_schemas, _runs_hooks, _unwrapped_schema

# A recursive type ends at this depth. More samples for each type would slow down the opening of a copy.
_MAX_SAMPLE_DEPTH = 12
_MAX_SAMPLES = 12
_PLAIN_SAMPLES = ["Text é", 3, 1.5]
# Each has the detail that a careless serializer would drop.
_SAMPLES: dict[str, list[Any]] = {
    "any": _PLAIN_SAMPLES, "function-plain": _PLAIN_SAMPLES, "str": ["Text é", "3"], "bytes": [b"text"],
    "none": [None], "bool": [True], "int": [3, 10], "float": [1.2345678], "complex": [1 + 2j],
    "uuid": [uuid.UUID(int=3, version=4)],
    "decimal": [decimal.Decimal("1.1"), decimal.Decimal("1.23456789")],
    "date": [datetime.date(2026, 1, 31)], "time": [datetime.time(9, 30, 15, 123_456)],
    "datetime": [datetime.datetime(2026, 1, 31, 9, 30, 15, 123_456, datetime.timezone.utc)],
    "timedelta": [datetime.timedelta(days=1, seconds=2, microseconds=500_000)]}
_SAMPLE_CONTAINERS: dict[str, Any] = {"list": list, "set": set, "frozenset": frozenset, "deque": collections.deque}


class _Sampler:
    def __init__(self, definitions: list[_CoreSchema]) -> None:
        self._definitions = {each["ref"]: each for each in definitions}

    def samples(self, schema: _CoreSchema, depth: int = 0) -> list[Any]:
        """A nested model has no samples, because its own fields are tried."""
        schema = self._resolved(schema)
        # The arguments of a named tuple have no type.
        kind = schema.get("type")
        if depth > _MAX_SAMPLE_DEPTH or kind in (None, "model", "dataclass", "typed-dict"):
            return []
        if kind in _SAMPLES:
            return _SAMPLES[kind]
        if kind in ("literal", "enum"):
            return list(schema.get("expected") or schema["members"])[:_MAX_SAMPLES]

        def inner(name: str) -> list[Any]:
            return self.samples(schema.get(name, {"type": "any"}), depth + 1)

        if kind in _SAMPLE_CONTAINERS:
            with contextlib.suppress(TypeError):
                return [_SAMPLE_CONTAINERS[kind]([item]) for item in inner("items_schema")]
            return []
        if kind in ("dict", "ordered-dict"):
            names, values = inner("keys_schema"), inner("values_schema")
            names = names if "keys_schema" in schema and schema["keys_schema"]["type"] != "any" else names[:1]
            with contextlib.suppress(TypeError):
                return [dict.fromkeys(names, value) for value in values if names]
            return []
        parts = [self.samples(each, depth + 1) for each in _inner_schemas(schema)]
        if kind == "tuple":
            count = max(map(len, parts), default=0) if all(parts) else 0
            return [tuple(part[index % len(part)] for part in parts) for index in range(count)]
        found = [sample for part in parts for sample in part[:_MAX_SAMPLES]]
        if kind == "nullable":
            return [*found, None]
        return self._lookalikes(schema, depth) + found if kind == "union" else found

    def instances(self, model: _CoreSchema, depth: int = 0) -> list[Any]:
        """One instance of a model whose required fields have samples, or none. A model with hooks has none."""
        if _runs_hooks(model):
            return []
        fields = _unwrapped_schema(model["schema"]).get("fields", {})
        arguments = {}
        for name, each in fields.items():
            alias = each.get("validation_alias")
            if each["schema"]["type"] != "default" and (found := self.samples(each["schema"], depth + 1)):
                arguments[alias if isinstance(alias, str) else name] = found[0]
        with contextlib.suppress(Exception):
            return [model["cls"].model_validate(arguments)]
        return []

    def _lookalikes(self, union: _CoreSchema, depth: int) -> list[Any]:
        """Instances of the models that have the same field names as an earlier member, so that JSON may hide which."""
        seen = set()
        found = []
        for member in map(self._resolved, _inner_schemas(union)):
            if member["type"] == "model":
                names = frozenset(_unwrapped_schema(member["schema"]).get("fields", ()))
                found += self.instances(member, depth) if names in seen else []
                seen.add(names)
        return found

    def _resolved(self, schema: _CoreSchema) -> _CoreSchema:
        return self._definitions.get(schema.get("schema_ref"), schema)
