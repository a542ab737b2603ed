"""Lists a store's keys, and downloads only the values that a search needs."""

from __future__ import annotations

import bisect
import dataclasses
import json

from .._core.cache import ENTRY_BYTES, Cache
from .._records import steps as _steps
from .._records.steps import PAGE_SIZE, Entry, Page, Steps


class Catalog:
    """Caches listings and values. Each use of a listing first asks the hub what has changed."""

    def __init__(self, cache_bytes: int) -> None:
        self._listings: Cache[Page] = Cache(cache_bytes // 4)
        # Values are kept as JSON, because callers can modify what they receive.
        self._values: Cache[str] = Cache(cache_bytes * 3 // 4)

    def entries(self, prefix: str) -> Steps[list[Entry]]:
        """Lists the keys under a prefix in byte order, without values."""
        listing = self._listings.get(prefix)
        changes = (yield from _steps.changes(prefix, listing.cursor)) if listing else None
        if listing is None or changes is None:
            listing = yield from _steps.scan(prefix, values=False)
            # Keys can change between two pages.
            if len(listing.entries) >= PAGE_SIZE:
                changes = yield from _steps.changes(prefix, listing.cursor)
        if changes:
            listing = Page(self._apply(changes.entries, listing.entries), None, changes.cursor)
        self._listings.put(prefix, listing, len(listing.entries) * ENTRY_BYTES)
        return listing.entries

    def load(self, prefix: str, listing: list[Entry], wanted: list[Entry]) -> Steps[list[Entry]]:
        """Returns some entries of a listing with their values, except for keys that were deleted meanwhile."""
        found: dict[str, Entry] = {}
        missing = []
        for entry in wanted:
            if text := self._values.get(entry):
                found[entry.key] = dataclasses.replace(entry, value=json.loads(text))
            else:
                missing.append(bisect.bisect_left(listing, entry.key, key=lambda entry: entry.key))
        keys = {entry.key for entry in wanted}
        for span in _spans(sorted(missing)):
            after = listing[span.start - 1].key if span.start else None
            for entry in (yield from _steps.scan(prefix, after, listing[span[-1]].key, len(span))).entries:
                self._remember(entry)
                if entry.key in keys:
                    found[entry.key] = entry
        return [found[entry.key] for entry in wanted if entry.key in found]

    def _apply(self, changes: list[Entry], listing: list[Entry]) -> list[Entry]:
        if not changes:
            return listing
        changed = {entry.key for entry in changes}
        entries = [entry for entry in listing if entry.key not in changed]
        entries += (self._remember(entry) for entry in changes if entry.value is not None)
        return sorted(entries, key=lambda entry: entry.key)

    def _remember(self, entry: Entry) -> Entry:
        """Caches a value, and returns the entry without it."""
        listed = dataclasses.replace(entry, value=None)
        text = json.dumps(entry.value, separators=(",", ":"))
        self._values.put(listed, text, len(text))
        return listed


def _spans(positions: list[int]) -> list[range]:
    """Joins nearby positions, to save requests. The more positions there are, the larger the gaps that are joined."""
    largest_gap = max(2, len(positions) // 8)
    spans: list[range] = []
    for position in positions:
        start = spans.pop().start if spans and position - spans[-1].stop <= largest_gap else position
        spans.append(range(start, position + 1))
    return spans
