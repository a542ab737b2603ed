"""Generates pydantic models and their instances from a seed."""

import collections
import dataclasses
import datetime
import enum
import ipaddress
import pathlib
import re
import uuid
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Annotated, Any, Literal, NamedTuple

import pydantic
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasGenerator,
    BeforeValidator,
    ConfigDict,
    Field,
    PlainSerializer,
    PlainValidator,
    WrapSerializer,
)
from pydantic.alias_generators import to_camel, to_pascal
from pydantic.json_schema import SkipJsonSchema

UTC = datetime.timezone.utc
NOON = datetime.datetime(2026, 1, 31, 12, tzinfo=UTC)
Level = enum.IntEnum("Level", "low high")
Color = enum.Enum("Color", {"red": "r", "blue": "b"})
Access = enum.Flag("Access", "read write")


class Pair(NamedTuple):
    left: int
    right: str


def split(text):
    return text.split(",") if isinstance(text, str) else text


# Types that can be the keys of a dict and the elements of a set, each with some values.
KEYS = [
    (str, ["", "a/b~", "é\n"]), (int, [0, -7, 2**62]), (bool, [True, False]), (Level, list(Level)),
    (Color, list(Color)), (uuid.UUID, [uuid.UUID(int=7)]), (Literal["a", "b"], ["a", "b"]),
    (datetime.date, [NOON.date(), datetime.date(1, 1, 1)]), (Decimal, [Decimal("0.25"), Decimal("-1E+3")]),
    (Annotated[str, Field(pattern=r"^[\w -]+$")], ["café au-lait", "हिन्दी"]),
    (Annotated[str, Field(pattern=r"^\d+\s.$")], ["٣\x85\r", "1 a"]),
    (Annotated[str, Field(pattern=r"^[^\W\d]\w*$")], ["é1"]),
    (Annotated[str, Field(pattern=r"(?i)^abc\b")], ["ABC"]),
    (Annotated[str, Field(pattern=re.compile("^[a-z]+$"))], ["abc\n"]),
    (Annotated[Level, PlainSerializer(lambda level: level.name), BeforeValidator(
        lambda name: Level[name] if isinstance(name, str) else name)], list(Level))]
LEAVES = [
    *KEYS, (float, [0.1, 2.0, 1e300]), (None, [None]), (bytes, [b"a", "é".encode()]),
    (Annotated[bytes, Field(min_length=2, max_length=2)], ["é".encode()]),
    (datetime.datetime, [NOON, NOON.replace(tzinfo=None, microsecond=5)]), (datetime.time, [NOON.timetz()]),
    (datetime.timedelta, [datetime.timedelta(0), datetime.timedelta(days=-400, seconds=1.5)]),
    (Annotated[Decimal, Field(max_digits=6, gt=0)], [Decimal("1E+2"), Decimal("1.50")]),
    (Annotated[int | float, Field(ge=0)], [1, 0.5]), (Pair, [Pair(1, "a")]), (Any, [{"a": [1, None]}, "x"]),
    (pathlib.PurePosixPath, [pathlib.PurePosixPath("/a")]), (pydantic.HttpUrl, [pydantic.HttpUrl("https://a.org")]),
    (ipaddress.IPv4Network, [ipaddress.IPv4Network("10.0.0.0/8")]), (int | SkipJsonSchema[None], [None, 1]),
    (Annotated[datetime.datetime, PlainSerializer(lambda time: time.timestamp())], [NOON]),
    (Annotated[int, PlainSerializer(str, return_type=str)], [5]),
    (Annotated[int, WrapSerializer(lambda value, handler: str(handler(value)))], [5]),
    (Annotated[list[str], BeforeValidator(split), PlainSerializer(",".join)], [["a", "b"]]),
    (Annotated[list[str], BeforeValidator(split, json_schema_input_type=str)], [["a", "b"]]),
    (Annotated[int, PlainValidator(int, json_schema_input_type=str)], [5]),
    (Annotated[str, AfterValidator(str.strip), Field(pattern=r"^\w+$")], ["é"]),
    (Annotated[int, Field(json_schema_extra={"unit": "m"})], [1]), (Access, [Access.read | Access.write]),
    (Annotated[int, pydantic.WithJsonSchema({"type": "string"})], [1]),
    (Annotated[pydantic.Base64Str, Field(max_length=2)], ["a"])]
CONFIGS = [
    {}, {}, {"alias_generator": to_camel}, {"alias_generator": AliasGenerator(serialization_alias=to_camel)},
    {"alias_generator": AliasGenerator(validation_alias=to_pascal, serialization_alias=to_camel)},
    {"populate_by_name": True}, {"extra": "forbid"}, {"validate_by_alias": False, "validate_by_name": True},
    {"json_schema_mode_override": "serialization"}, {"ser_json_timedelta": "float"},
    {"ser_json_bytes": "base64", "val_json_bytes": "base64"}]


@dataclasses.dataclass
class Kind:
    hint: Any
    make: Callable[[], Any]


class ModelGenerator:
    """Each of its models can read back all that it writes."""

    def __init__(self, generator):
        self._random = generator
        self._count = 0

    def model(self, depth=2, tag=None):
        self._count += 1
        class_name = f"Model{self._count}"
        kinds = {f"field_{number}": self._kind(depth) for number in range(self._random.randint(1, 4))}
        if tag:
            kinds["kind"] = Kind(Literal[tag], lambda: tag)
        fields = {name: (kind.hint, self._field(name, kind)) for name, kind in kinds.items()}
        config = ConfigDict(**self._random.choice(CONFIGS[:1] if tag else CONFIGS))
        model = pydantic.create_model(class_name, __config__=config, **fields)
        # `model_construct` takes the names of attributes, whatever the aliases.
        return Kind(model, lambda: model.model_construct(**{name: kind.make() for name, kind in kinds.items()}))

    def _field(self, name, kind):
        if name == "kind":
            return ...
        aliases = self._random.choice([
            {}, {}, {}, {"alias": f"{name}/both"}, {"serialization_alias": f"{name}Out"},
            {"validation_alias": f"{name}In"}, {"validation_alias": AliasChoices(f"{name}A", f"{name}B")}])
        return Field(**aliases, **({"default": kind.make()} if self._random.random() < 0.3 else {}))

    def _leaf(self, leaves):
        hint, values = self._random.choice(leaves)
        return Kind(hint, lambda: self._random.choice(values))

    def _kind(self, depth):
        shape = self._random.randrange(16) if depth else -1
        if shape not in range(10):
            return self._leaf(LEAVES)
        if shape == 0:
            return self.model(depth - 1)
        if shape == 1:
            first, second = self.model(depth - 1, "first"), self.model(depth - 1, "second")
            hint = Annotated[first.hint | second.hint, Field(discriminator="kind")]
            return Kind(hint, lambda: self._random.choice([first, second]).make())
        key = self._leaf(KEYS)
        item = self.model(depth - 1) if self._random.random() < 0.3 else self._kind(depth - 1)

        def several(kind):
            return [kind.make() for _ in range(self._random.randrange(3))]

        root = pydantic.RootModel[list[item.hint]]
        return [
            Kind(list[item.hint], lambda: several(item)), Kind(Sequence[item.hint], lambda: several(item)),
            Kind(collections.deque[item.hint], lambda: collections.deque(several(item))),
            Kind(dict[key.hint, item.hint], lambda: {each: item.make() for each in several(key)}),
            Kind(set[key.hint], lambda: set(several(key))),
            Kind(tuple[key.hint, item.hint], lambda: (key.make(), item.make())),
            Kind(list[item.hint] | None, lambda: several(item) or None),
            Kind(root, lambda: root.model_construct(several(item)))][shape - 2]
