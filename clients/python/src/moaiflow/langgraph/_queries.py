"""Performs the read operations of a store."""

from __future__ import annotations

import collections
import heapq
import itertools
import math
from collections.abc import Iterator

from langgraph.store.base import GetOp, Item, ListNamespacesOp, SearchItem, SearchOp

from .._records import steps as _steps
from .._records.steps import PAGE_SIZE, Entry, Steps
from ._catalog import Catalog
from ._embeddings import similarity
from ._expiry import Expiry
from ._filters import check_filter, matches_filter, matches_path
from ._items import StoredItem, has_cut_namespace, item_key, item_path, kept_start, parse_items, stored_key

_Match = tuple[StoredItem, float | None]


class Queries:
    def __init__(self, prefix: str, catalog: Catalog, expiry: Expiry, *, omit_expired: bool) -> None:
        self._prefix = prefix
        self._catalog = catalog
        self._expiry = expiry
        self._omit_expired = omit_expired

    def get(self, op: GetOp) -> Steps[Item | None]:
        reading = yield from _steps.read(stored_key(self._prefix, item_key(self._prefix, op.namespace, op.key)))
        if reading is None:
            return None
        items = yield from self._visible([Entry(reading.key, reading.value, reading.revision, reading.timestamp)])
        if op.refresh_ttl:
            yield from self._expiry.refresh(items)
        return items[0].result(self._prefix) if items else None

    def search(self, op: SearchOp, query: list[float] | None) -> Steps[list[SearchItem]]:
        check_filter(op.filter or {})
        full_prefix = item_key(self._prefix, op.namespace_prefix, "")
        prefix = kept_start(self._prefix, full_prefix)
        listing = yield from self._catalog.entries(prefix)
        count = op.offset + op.limit
        # A semantic search needs all values, and key order takes the fewest requests.
        batches = _batches(listing, PAGE_SIZE) if query else _batches(sorted(listing, key=_recency)[::-1], count)
        found: list[_Match] = []
        for batch in batches:
            for item in (yield from self._visible((yield from self._catalog.load(prefix, listing, batch)))):
                if not item.full_key.startswith(full_prefix):
                    continue
                if all(matches_filter(item.value.get(name), part) for name, part in (op.filter or {}).items()):
                    found.append((item, similarity(item.entry.key, item.vectors, query) if query else None))
            if query:
                found = heapq.nlargest(count, found, key=_rank)
            elif len(found) >= count:
                break
        found = found[op.offset:count]
        if op.refresh_ttl:
            yield from self._expiry.refresh(item for item, _ in found)
        return [item.result(self._prefix, score) for item, score in found]

    def namespaces(self, op: ListNamespacesOp) -> Steps[list[tuple[str, ...]]]:
        conditions = op.match_conditions or ()
        start = next((condition.path for condition in conditions if condition.match_type == "prefix"), ())
        labels = tuple(itertools.takewhile(lambda label: label != "*", start))
        prefix = kept_start(self._prefix, item_key(self._prefix, labels, ""))
        listing = yield from self._catalog.entries(prefix)
        full_keys = {}
        for batch in _batches([entry for entry in listing if has_cut_namespace(entry.key)], PAGE_SIZE):
            for item in parse_items((yield from self._catalog.load(prefix, listing, batch))):
                full_keys[item.entry.key] = item.full_key
        unchecked = collections.defaultdict(list)
        for entry in sorted(listing, key=_recency):
            namespace = self._namespace(full_keys.get(entry.key, entry.key))
            if all(matches_path(namespace, condition) for condition in conditions):
                unchecked[namespace[:op.max_depth]].append(entry)

        # A key may hold an expired item, or no item. Usually, the newest key of a namespace confirms that it exists.
        confirmed: set[tuple[str, ...]] = set()
        sample = 1
        while True:
            names = sorted(name for name in unchecked if unchecked[name] or name in confirmed)[:op.offset + op.limit]
            wanted = []
            for name in set(names) - confirmed:
                wanted += unchecked[name][-sample:]
                del unchecked[name][-sample:]
            if not wanted:
                return names[op.offset:]
            items = yield from self._visible((yield from self._catalog.load(prefix, listing, wanted)))
            confirmed.update(self._namespace(item.full_key)[:op.max_depth] for item in items)
            sample = min(4 * sample, PAGE_SIZE)

    def _namespace(self, key: str) -> tuple[str, ...]:
        return item_path(self._prefix, key)[:-1]

    def _visible(self, entries: list[Entry]) -> Steps[list[StoredItem]]:
        items = parse_items(entries)
        return (yield from self._expiry.unexpired(items)) if self._omit_expired else items


def _batches(entries: list[Entry], size: int) -> Iterator[list[Entry]]:
    """Yields growing batches, for filters that reject many items."""
    start = 0
    while size > 0 and start < len(entries):
        yield entries[start:start + size]
        start += size
        size = min(4 * size, PAGE_SIZE)


def _recency(entry: Entry) -> tuple[int, str]:
    return entry.revision, entry.key


def _rank(match: _Match) -> tuple[float, tuple[int, str]]:
    item, score = match
    return -math.inf if score is None else score, _recency(item.entry)
