"""LangGraph's long-term memory, stored in a swarm's shared state."""

from __future__ import annotations

import datetime
import json
import operator
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from langgraph.store.base import (
    BaseStore,
    GetOp,
    Item,
    ListNamespacesOp,
    MatchCondition,
    Op,
    PutOp,
    Result,
    SearchItem,
    SearchOp,
)

from .. import _blobs, _steps
from .._blobs import MAX_KEY_BYTES, MAX_VALUE_BYTES
from .._steps import Runner, Steps

if TYPE_CHECKING:
    from moaiflow import AsyncMember, Member

# The hub's limits for the nesting of a value and for its integers.
_MAX_DEPTH = 64
_INTEGERS = range(-1 << 63, 1 << 63)
_COMPARISONS = {
    "$eq": operator.eq, "$ne": operator.ne, "$gt": operator.gt, "$gte": operator.ge, "$lt": operator.lt,
    "$lte": operator.le,
}


class SwarmStore(BaseStore):
    """A LangGraph `BaseStore` that graphs in any number of threads and processes can share.

    Each item is the key `PREFIX/NAMESPACE/…/KEY` of the shared state, so `moai-flow state history` shows who wrote it
    and `moai-flow state rewind` undoes a write. The puts of one batch are atomic up to 1,000 items and 4 MiB.

    A search applies the namespace and the filter, ignores `query`, and returns the most recently written items first.
    `created_at` is the time of the last write, as in LangGraph's `InMemoryStore`.

    An item's full key can have 512 bytes of UTF-8. Its value can have 512 KiB of JSON, nested up to 64 levels. If an
    item is invalid, none of its batch is stored, and the `ValueError` or `TypeError` names the item.
    """

    def __init__(self, member: Member | AsyncMember, prefix: str = "langgraph") -> None:
        self._runner = Runner(member)
        self._prefix = prefix

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """Performs all reads, then all puts. If an item is put more than once, the last put wins."""
        return self._runner.run(self._batch(list(ops)))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        return await self._runner.arun(self._batch(list(ops)))

    def _batch(self, ops: list[Op]) -> Steps[list[Result]]:
        results: list[Result] = []
        puts: dict[str, PutOp] = {}
        for op in ops:
            if isinstance(op, PutOp):
                puts[self._key(op.namespace, op.key)] = op
                results.append(None)
            elif isinstance(op, GetOp):
                results.append((yield from self._get(op)))
            elif isinstance(op, SearchOp):
                results.append((yield from self._search(op)))
            elif isinstance(op, ListNamespacesOp):
                results.append((yield from self._namespaces(op)))
            else:
                raise ValueError(f"{type(op).__name__} is not a store operation")  # noqa: TRY004, as LangGraph does
        # Every item is validated before the first one is written.
        writes = [_write(key, op.value) for key, op in puts.items()]
        for batch in _blobs.batches(writes):
            yield from _steps.write(batch)
        return results

    def _get(self, op: GetOp) -> Steps[Item | None]:
        reading = yield from _steps.read(self._key(op.namespace, op.key))
        return None if reading is None else self._item(reading.key, reading.value, reading.timestamp)

    def _search(self, op: SearchOp) -> Steps[list[SearchItem]]:
        wanted = (op.filter or {}).items()
        items = yield from self._items(op.namespace_prefix)
        found = [item for item in items if all(_matches_filter(item.value.get(name), part) for name, part in wanted)]
        return found[op.offset:op.offset + op.limit]

    def _namespaces(self, op: ListNamespacesOp) -> Steps[list[tuple[str, ...]]]:
        namespaces = {item.namespace for item in (yield from self._items(()))}
        found = {
            namespace[:op.max_depth] for namespace in namespaces
            if all(_matches_path(namespace, condition) for condition in op.match_conditions or ())}
        return sorted(found)[op.offset:op.offset + op.limit]

    def _items(self, namespace: tuple[str, ...]) -> Steps[list[SearchItem]]:
        """Reads all items in and below a namespace, the most recently written first."""
        snapshot = yield from _steps.snapshot(self._key(namespace, ""))
        present = (change for change in reversed(snapshot.changes) if not change.deleted)
        items = (self._item(change.key, change.value, change.timestamp) for change in present)
        return [item for item in items if item is not None]

    def _key(self, namespace: tuple[str, ...], key: str) -> str:
        return "/".join([self._prefix, *(part.replace("%", "%25").replace("/", "%2F") for part in (*namespace, key))])

    def _item(self, key: str, value: Any, timestamp: str) -> SearchItem | None:
        """Returns None if the key holds something other than an item."""
        if not isinstance(value, dict):
            return None
        parts = key.removeprefix(self._prefix + "/").split("/")
        *namespace, name = (part.replace("%2F", "/").replace("%25", "%") for part in parts)
        # Python 3.10 does not accept the suffix Z.
        written = datetime.datetime.fromisoformat(timestamp.replace("Z", "+00:00"))
        return SearchItem(tuple(namespace), name, value, created_at=written, updated_at=written)


def _write(key: str, value: Mapping[str, Any] | None) -> _blobs.Write:
    """Builds the write that puts or deletes an item. Raises an error if the hub would reject it."""
    if value is None:
        return _blobs.deletion(key)
    try:
        if not isinstance(value, Mapping):
            raise TypeError(f"its value must be a dict, not {value!r:.80}")
        _check(value, _MAX_DEPTH)
        plain = _plain(value)
        size = len(json.dumps(plain, ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode())
    except (TypeError, ValueError) as error:
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(f"{key} cannot be stored: {error}") from error
    if size > MAX_VALUE_BYTES or len(key.encode()) > MAX_KEY_BYTES:
        raise ValueError(
            f"{key} cannot be stored: the key has {len(key.encode())} bytes and the value {size}; they must have at "
            f"most {MAX_KEY_BYTES} and {MAX_VALUE_BYTES}")
    return _blobs.assignment(key, plain)


def _check(value: Any, depth: int) -> None:
    """Rejects valid JSON that the hub does not accept."""
    if isinstance(value, int) and value not in _INTEGERS:
        raise ValueError("it has an integer outside the 64-bit range; store it as a string")
    if isinstance(value, (Mapping, list, tuple)):
        if depth == 0:
            raise ValueError(f"its value has more than {_MAX_DEPTH} levels")
        for part in value.values() if isinstance(value, Mapping) else value:
            _check(part, depth - 1)


def _plain(value: Any) -> Any:
    """Converts mappings to dicts and tuples to lists, as a round trip through JSON would."""
    if isinstance(value, Mapping):
        return {name: _plain(part) for name, part in value.items()}
    return [_plain(part) for part in value] if isinstance(value, (list, tuple)) else value


def _matches_filter(value: Any, wanted: Any) -> bool:
    """Lists match element by element, and a dict matches a subset of fields or holds operators such as `$gt`."""
    if isinstance(wanted, (list, tuple)):
        return isinstance(value, list) and len(value) == len(wanted) and all(map(_matches_filter, value, wanted))
    if not isinstance(wanted, dict):
        return bool(value == wanted)
    if any(name.startswith("$") for name in wanted):
        return all(_compare(value, name, _plain(other)) for name, other in wanted.items())
    return isinstance(value, dict) and all(_matches_filter(value.get(name), part) for name, part in wanted.items())


def _compare(value: Any, name: str, other: Any) -> bool:
    if name not in _COMPARISONS:
        raise ValueError(f"{name} is not a comparison; use one of {', '.join(_COMPARISONS)}")
    if name not in ("$eq", "$ne"):
        try:
            # As in LangGraph's stores, the string "10" counts as a number and is greater than 9.
            value, other = float(value), float(other)
        except (TypeError, ValueError):
            # Apart from numbers, only two strings have an order.
            if type(value) is not type(other) or not isinstance(value, str):
                return False
    return bool(_COMPARISONS[name](value, other))


def _matches_path(namespace: tuple[str, ...], condition: MatchCondition) -> bool:
    path = condition.path
    part = namespace[:len(path)] if condition.match_type == "prefix" else namespace[len(namespace) - len(path):]
    return len(namespace) >= len(path) and all(wanted in ("*", name) for wanted, name in zip(path, part, strict=True))
