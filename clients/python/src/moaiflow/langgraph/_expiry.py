"""Refreshes and deletes the store items that have a time to live (TTL).

A read refreshes an item by incrementing the counter `PREFIX%reads/HASH`, so it does not rewrite the item. An item has
expired if the timestamps of both keys are older than its TTL.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable

from moaiflow import HubError

from .._records import blobs as _blobs
from .._records import steps as _steps
from .._records.records import is_older
from .._records.steps import Entry, Steps
from ._catalog import Catalog
from ._items import StoredItem, parse_items

# Each item takes two of a batch's 1,000 writes.
_ITEMS_PER_BATCH = 500


class Expiry:
    def __init__(self, prefix: str, catalog: Catalog) -> None:
        self._items_prefix = f"{prefix}/"
        self._reads_prefix = f"{prefix}%reads/"
        self._catalog = catalog

    def refresh(self, items: Iterable[StoredItem]) -> Steps[None]:
        keys = {self._counter_key(item.entry) for item in items if item.ttl is not None}
        for batch in _blobs.batches(map(_blobs.increment, keys)):
            yield from _steps.write(batch)

    def unexpired(self, items: list[StoredItem]) -> Steps[list[StoredItem]]:
        old = [item for item in items if self._has_expired(item, {})]
        if not old:
            return items
        counters = yield from self._counters(self._counter_key(old[0].entry) if len(old) == 1 else self._reads_prefix)
        expired = {item.entry.key for item in old if self._has_expired(item, counters)}
        return [item for item in items if item.entry.key not in expired]

    def sweep(self) -> Steps[int]:
        """Deletes expired items and unused counters. Returns the number of items."""
        counters = yield from self._counters(self._reads_prefix)
        listing = yield from self._catalog.entries(self._items_prefix)
        count = 0
        for start in range(0, len(listing), _ITEMS_PER_BATCH):
            entries = yield from self._catalog.load(
                self._items_prefix, listing, listing[start:start + _ITEMS_PER_BATCH])
            groups = []
            for item in parse_items(entries):
                key = self._counter_key(item.entry)
                if self._has_expired(item, counters):
                    revision = counters[key].revision if key in counters else 0
                    groups.append({item.entry.key: item.entry.revision, key: revision})
                if item.ttl is not None:
                    counters.pop(key, None)
            count += yield from _delete_unchanged(groups)
        unused = [{counter.key: counter.revision} for counter in counters.values()]
        for start in range(0, len(unused), _ITEMS_PER_BATCH):
            yield from _delete_unchanged(unused[start:start + _ITEMS_PER_BATCH])
        return count

    def _counter_key(self, entry: Entry) -> str:
        return self._reads_prefix + hashlib.sha256(entry.key.encode()).hexdigest()[:32]

    def _counters(self, prefix: str) -> Steps[dict[str, Entry]]:
        entries = yield from self._catalog.entries(prefix)
        return {entry.key: entry for entry in entries}

    def _has_expired(self, item: StoredItem, counters: dict[str, Entry]) -> bool:
        if item.ttl is None:
            return False
        counter = counters.get(self._counter_key(item.entry), item.entry)
        return is_older(max(item.entry.timestamp, counter.timestamp), 60 * item.ttl)


def _delete_unchanged(groups: list[dict[str, int]]) -> Steps[int]:
    """Deletes the groups of keys that still have the given revisions, and returns the number of those groups."""
    while groups:
        try:
            yield from _steps.write(
                [_blobs.deletion(key, if_revision=revision) for group in groups for key, revision in group.items()])
            break
        except HubError as error:
            unchanged = [group for group in groups if error.problem.get("state_key") not in group]
            if error.code != "condition_failed" or len(unchanged) == len(groups):
                raise
            groups = unchanged
    return len(groups)
