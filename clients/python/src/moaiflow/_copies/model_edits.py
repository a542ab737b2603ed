"""The draft of a typed copy. It repeats in the stored value what the program has changed in an instance."""

from __future__ import annotations

import collections
import contextlib
from collections.abc import Callable, Hashable
from typing import Any

from .._core.errors import InvalidDocument
from .._core.frozen import _ABSENT, _READ_ONLY
from .._core.models import JSON
from .._core.printable import _printable_cause
from .._typed.model_parts import _Part, _Shape
from .._typed.model_sources import _bind_stored, _pair_by_traits
from .._typed.model_types import _ModelType
from .._typed.quantities import _quantities_in
from .._typed.round_trips import _warn_of_changed_fields
from .drafts import Draft, _Sealer, _Value


class _TypedDraft(Draft[_Value]):
    """`_value` stays the stored value, so the copy treats both kinds of draft alike."""

    __slots__ = ("_before", "_checks_types", "_dumped", "_instance", "_type")

    def __init__(self, model: _ModelType, stored: JSON) -> None:
        super().__init__(stored)
        self._type = model
        self._instance: Any = _ABSENT
        self._before: _Part | None = None
        self._dumped: JSON = None
        self._checks_types = True

    @property
    def value(self) -> _Value:
        if self._instance is _ABSENT:
            self._read()
        instance: _Value = self._instance
        return instance

    @value.setter
    def value(self, value: _Value) -> None:
        if not self._is_open:
            raise AttributeError(_READ_ONLY)
        # An assignment can create the document, or repair it.
        with contextlib.suppress(InvalidDocument):
            if self._instance is _ABSENT:
                self._read()
        self._instance = value

    def _read(self) -> None:
        instance = self._type.read(self._value)
        try:
            self._before = self._snapshot(instance)
        except ValueError:
            # The model itself gives a field a value of another type, in a default or a validator.
            self._checks_types = False
            self._before = self._snapshot(instance)
        self._instance = instance

    def _edited(self) -> JSON:
        if self._instance is _ABSENT:
            return self._value
        try:
            after = self._snapshot(self._instance)
            self._dumped = after.dumped
            before = self._before or _Part(None, self._value)
            _bind_stored(before, self._value)
            rewriter = _Rewriter(before, after, omits_defaults=True)
            value = _Sealer().seal(rewriter.write(after, before))
            with contextlib.suppress(TypeError, ValueError):
                loaded = self._type.load(value)
                if not rewriter.has_omitted or _model_classes(self._snapshot(loaded)) == _model_classes(after):
                    _warn_of_changed_fields(self._instance, loaded)
                    return value
            # A union can need defaults to select its member, and a repair can need unknown fields to go.
            value = _Sealer().seal(_Rewriter(before, after, omits_defaults=False).write(after, self._before))
            _warn_of_changed_fields(self._instance, self._type.load(value))
            return value
        except (TypeError, ValueError, RecursionError) as error:
            raise self._type.refusal(error, self._value) from _printable_cause(error)

    def _quantities(self) -> set[str]:
        return _quantities_in(self._instance, self._dumped)

    def _snapshot(self, instance: object) -> _Part:
        return _Part(instance, self._type.dump(instance, checks_types=self._checks_types))

    def _close(self, frozen: _Value) -> None:
        super()._close(frozen)
        self._instance = _ABSENT
        self._before = None
        self._dumped = None


def _initial_document(model: _ModelType, initial: object) -> JSON:
    """Has all fields, so that defaults are a shared starting point. Raises TypeError or InvalidDocument."""
    if not isinstance(initial, model.model):
        raise TypeError(f"the initial value must be a {model.model.__name__}, not a {type(initial).__name__}")
    try:
        # A default can have another type than its field, so only loading checks the types.
        part = _Part(initial, model.dump(initial, checks_types=False))
        value = _Sealer().seal(_Rewriter(_Part(None, None), part, omits_defaults=False).write(part, None))
        loaded = model.load(value)
        # With the names of a write of the whole model, later writes and copies change the same fields.
        with contextlib.suppress(TypeError, ValueError):
            whole = _Sealer().seal(initial) if model.has_other_names else value
            if whole is not value and model.load(whole) == loaded:
                value = whole
        _warn_of_changed_fields(initial, loaded)
    except (TypeError, ValueError, RecursionError) as error:
        raise model.invalid_initial(error) from _printable_cause(error)
    return value


class _Rewriter:
    """Compares an instance with its earlier snapshot, and changes only the differing parts of the stored value."""

    def __init__(self, before: _Part, after: _Part, *, omits_defaults: bool) -> None:
        self._omits_defaults = omits_defaults
        self.has_omitted = False
        self._origins = {id(part.instance): part for part in before.descendants() if part.is_container}
        self._kept = {id(part.instance) for part in after.descendants() if part.shape is _Shape.MODEL}

    def write(self, new: _Part, replaced: _Part | None) -> JSON:
        """`replaced` was in this place before. Returns _ABSENT if that was a default, and is unchanged."""
        old = self._origin(new, replaced)
        if old is not None and old.stored is _ABSENT and old is replaced and old.content == new.content:
            return _ABSENT
        # A validator can build a container from any JSON value.
        if old is not None and old.stored is not _ABSENT and not _is_stored_alike(old):
            if old.content == new.content:
                return old.stored
            old = None
        if new.shape is _Shape.SCALAR:
            return new.dumped
        if isinstance(new.dumped, dict):
            return self._write_fields(new, old)
        if old is None or old.stored is _ABSENT:
            return [self.write(item, None) for item in new.children.values()]
        return self._write_items(new, old)

    def _origin(self, new: _Part, replaced: _Part | None) -> _Part | None:
        is_in_place = replaced is not None and replaced.instance is new.instance
        if not is_in_place and new.is_container and id(new.instance) in self._origins:
            return self._origins[id(new.instance)]
        # An object that has moved elsewhere takes its unknown fields with it.
        if replaced is None or (not is_in_place and id(replaced.instance) in self._kept):
            return None
        return replaced if _can_replace(new, replaced) else None

    def _write_fields(self, new: _Part, old: _Part | None) -> JSON:
        olds = old.children if old else {}
        is_stored = old is not None and old.stored is not _ABSENT
        stored = old.stored if old and is_stored else {}
        fields = dict(stored)
        # Without an instance, the old part is raw JSON, so a name that the model lacks is an unknown field.
        is_raw = old is not None and old.shape is not new.shape
        for name in () if is_raw else olds.keys() - new.children.keys():
            for each in (olds[name].place, *(old.written_names(name) if old else ())):
                fields.pop(each, None)
        for name, child in new.children.items():
            place = new.stored_name(name, stored)
            before = olds.get(place if is_raw else name)
            value = self.write(child, before or (_empty_object() if is_raw else None))
            if value is _ABSENT and is_stored:
                continue
            if value is _ABSENT or before is None:
                if old is not None and self._omits_defaults and new.has_default(name):
                    self.has_omitted = True
                    continue
                value = self.write(child, None) if value is _ABSENT else value
            place = before.place if before and before.place is not None else place
            fields[place] = value
            if value is not stored.get(place, _ABSENT):
                # A merge can have stored the field under two names, and each name can have readers.
                fields.update({each: value for each in new.written_names(name) if each in stored})
        is_same = is_stored and len(fields) == len(stored) and all(
            stored.get(name, _ABSENT) is value for name, value in fields.items())
        return stored if is_same else fields

    def _write_items(self, new: _Part, old: _Part) -> JSON:
        sources = self._item_sources(new, old)
        changed: dict[int, JSON] = {}
        items = []
        for index, item in new.children.items():
            source = sources.get(index)
            value = self.write(item, source if source and source.stored is not _ABSENT else None)
            items.append(value)
            if source and source.place is not None:
                changed[source.place] = value
        if new.shape is _Shape.SET and old.content == new.content:
            return old.stored
        if new.shape is _Shape.SET:
            added = [item for index, item in enumerate(items) if index not in sources or sources[index].place is None]
            return [changed[place] for place in sorted(changed)] + added
        if list(map(sources.get, new.children)) != list(old.children.values()):
            return items
        # No item has moved, so the stored order stays, even if a validator sorts the list.
        if old.content == new.content and all(value is old.stored[place] for place, value in changed.items()):
            return old.stored
        if len(changed) < len(items):
            return items
        return [changed.get(place, item) for place, item in enumerate(old.stored)]

    def _item_sources(self, new: _Part, old: _Part) -> dict[int, _Part]:
        """Finds the earlier version of each item: the same object, or else the removed item that it was made from."""
        news = dict(new.children)
        olds = dict(old.children)
        sources: dict[int, _Part] = {}

        def pair_equal(identify: Callable[[_Part], Hashable]) -> None:
            waiting = collections.defaultdict[Hashable, collections.deque[int]](collections.deque)
            for index, item in olds.items():
                waiting[identify(item)].append(index)
            waiting.pop(None, None)
            for index, item in list(news.items()):
                if indexes := waiting.get(identify(item)):
                    sources[index] = olds.pop(indexes.popleft())
                    del news[index]

        pair_equal(lambda item: id(item.instance) if item.is_container else None)
        pair_equal(lambda item: item.content)
        pair_equal(lambda item: _key_of_item(item, new.item_key))
        unkeyed = [
            {index: item for index, item in side.items() if _key_of_item(item, new.item_key) is None}
            for side in (news, olds)]
        return sources | _similar_items(*unkeyed)


def _empty_object() -> _Part:
    part = _Part(None, {})
    part.stored = {}
    return part


def _model_classes(root: _Part) -> collections.Counter[type]:
    return collections.Counter(type(part.instance) for part in root.descendants() if part.shape is _Shape.MODEL)


def _is_stored_alike(part: _Part) -> bool:
    """Whether the part and its stored value are both objects or both lists."""
    return any(isinstance(part.dumped, kind) and isinstance(part.stored, kind) for kind in (dict, list))


def _can_replace(new: _Part, old: _Part) -> bool:
    """Another member of a union does not take over the unknown fields."""
    if new.shape is _Shape.MODEL and old.shape is _Shape.MODEL:
        return isinstance(new.instance, type(old.instance)) or isinstance(old.instance, type(new.instance))
    if old.instance is not None and _Shape.MODEL in (new.shape, old.shape):
        return False
    return all(isinstance(new.dumped, kind) == isinstance(old.dumped, kind) for kind in (dict, list))


def _key_of_item(item: _Part, key: str) -> Hashable:
    if not isinstance(item.dumped, dict):
        return None
    children = (child for name, child in item.children.items() if item.stored_name(name, {}) == key)
    return next((child.content for child in children if child.dumped is not None), None)


def _similar_items(news: dict[int, _Part], olds: dict[int, _Part]) -> dict[int, _Part]:
    """`model_copy` and `replace` make new objects. Such an item keeps at least half of the values that were set."""
    known = {name for item in news.values() for name in item.children}

    def traits(item: _Part) -> set[Hashable]:
        names = (name for name in item.children if name in known and not item.has_default(name))
        return {(name, item.children[name].content) for name in names}

    new_indexes = list(news)
    old_items = list(olds.values())
    new_traits = list(map(traits, news.values()))
    old_traits = list(map(traits, old_items))
    return {
        new_indexes[first]: old_items[second] for first, second in _pair_by_traits(new_traits, old_traits).items()
        if 2 * len(new_traits[first] & old_traits[second]) >= len(old_traits[second])}
