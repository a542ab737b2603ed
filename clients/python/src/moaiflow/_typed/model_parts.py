"""A snapshot of a model instance, which links each of its objects to that object's JSON."""

from __future__ import annotations

import collections
import enum
import json
from collections.abc import Container, Hashable, Iterator, Mapping
from typing import Any

from .._core.frozen import _ABSENT
from .._core.models import JSON
from .model_fields import _model_fields, _ModelField


class _Shape(enum.Enum):
    SCALAR = enum.auto()
    # A model or a dataclass, whose stored form can have fields that it does not know.
    MODEL = enum.auto()
    DICT = enum.auto()
    LIST = enum.auto()
    SET = enum.auto()


class _Part:
    """One value in an instance. Where a custom serializer hides the objects, `instance` is None."""

    __slots__ = (
        "_defaults", "children", "content", "dumped", "fields", "instance", "item_key", "place", "shape", "stored")

    def __init__(self, instance: Any, dumped: JSON, item_key: str = "id") -> None:
        while getattr(instance, "__pydantic_root_model__", False):
            instance = instance.root
        if hasattr(instance, "get_secret_value") and dumped != instance.get_secret_value():
            raise TypeError(f"a copy would store a {type(instance).__name__} as asterisks; use a str")
        self.instance = instance
        self.dumped = dumped
        self.item_key = item_key
        # By their names or indexes in `dumped`.
        self.children: dict[Any, _Part] = {}
        self.fields: dict[str, _ModelField] = {}
        self._defaults: Container[str] = ()
        # The part of the stored value that this was read from, and its name or index there.
        self.stored = _ABSENT
        self.place: Any = None
        # It is equal for equal values, whatever the order of a set or the spelling of a number.
        self.content: Hashable
        self.shape: _Shape
        if isinstance(dumped, dict):
            self._add_fields()
            self.content = frozenset((name, child.content) for name, child in self.children.items())
        elif isinstance(dumped, list):
            self._add_items()
            contents = tuple(child.content for child in self.children.values())
            self.content = ("set", frozenset(contents)) if self.shape is _Shape.SET else ("list", contents)
        else:
            self.shape = _Shape.SCALAR
            self.content = (isinstance(dumped, bool), dumped)

    @property
    def is_container(self) -> bool:
        """Whether the identity of its instance shows where the program has moved it."""
        return self.shape is _Shape.MODEL or isinstance(self.instance, (dict, list, set))

    def stored_name(self, name: str, stored: Mapping[str, JSON]) -> str:
        """The name under which the model reads a child from `stored`."""
        names = self.fields[name].stored_names if name in self.fields else (name,)
        return next((each for each in (*names, *self.written_names(name)) if each in stored), names[0])

    def written_names(self, name: str) -> tuple[str, ...]:
        """The names under which a write of the whole model stores a child."""
        return self.fields[name].written_names if name in self.fields else ()

    def has_default(self, name: str) -> bool:
        return name in self._defaults

    def descendants(self) -> Iterator[_Part]:
        yield self
        for child in self.children.values():
            yield from child.descendants()

    def _add_fields(self) -> None:
        model: Any = type(self.instance)
        fields = _model_fields(model)
        self.shape = _Shape.DICT if fields is None else _Shape.MODEL
        self.fields = {each.dumped_name: each for each in fields or ()}
        for each in (each for each in self.fields.values() if each.has_alias_path):
            raise TypeError(
                f"a copy cannot write {model.__name__}.{each.attribute}, because it has an AliasPath; "
                "use a nested model")
        self._defaults = {name for name, each in self.fields.items() if each.has_default(self.instance)}
        objects = {name: getattr(self.instance, each.attribute, None) for name, each in self.fields.items()}
        if isinstance(self.instance, Mapping) and len(self.instance) == len(self.dumped):
            objects = dict(zip(self.dumped, self.instance.values(), strict=True))
        for name, item in self.dumped.items():
            item_key = self.fields[name].item_key if name in self.fields else self.item_key
            self.children[name] = _Part(objects.get(name), item, item_key)

    def _add_items(self) -> None:
        self.shape = _Shape.SET if isinstance(self.instance, (set, frozenset)) else _Shape.LIST
        is_sequence = self.shape is _Shape.SET or isinstance(self.instance, (list, tuple, collections.deque))
        objects = self.instance if is_sequence and len(self.instance) == len(self.dumped) else [None] * len(self.dumped)
        items = [_Part(each, item, self.item_key) for each, item in zip(objects, self.dumped, strict=True)]
        if self.shape is _Shape.SET:
            items.sort(key=lambda item: json.dumps(item.dumped, sort_keys=True))
        self.children = dict(enumerate(items))
