"""The records of one scope that a process has read or written (decision 0043)."""

from __future__ import annotations

import bisect
import threading
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from .._core.cache import ENTRY_BYTES
from .steps import Entry

_MAX_BASES = 32


@dataclass(frozen=True)
class Head:
    format: int
    generation: str
    deletions: int
    revision: int


class Mirror:
    """A partial, thread-safe copy of a scope's records. It is current if `commits` equals the scope's commit count.

    A mirror belongs to one revision of the head. No record is removed during that time, so responses can be merged in
    any order by keeping the highest revision of each record.
    """

    def __init__(self, head: Head | None, commits: int = 0, cursor: str | None = None) -> None:
        self.head = head
        self.commits = commits
        # None if the scope has no commit counter.
        self.cursor = cursor
        # The revision of this process's last commit, or None if other writers seem active. A read cannot set it,
        # because the head can change between the reads of the head and the counter.
        self.revision: int | None = None
        # The documents of the last commit by their stored text, because the next commit usually reads them.
        self.decoded: dict[str, Any] = {}
        # The number of read responses that were merged.
        self.reads = 0
        self.size = _MAX_BASES * ENTRY_BYTES
        self._entries: dict[str, Entry] = {}
        self._keys: list[str] = []
        # The alternating starts and ends of the key ranges in which all records are known.
        self._bounds: list[str] = []
        # This process's commits whose responses arrived out of order.
        self._later_commits: set[int] = set()
        self._bases: dict[str, Any] = {}
        self._lock = threading.Lock()

    def belongs_to(self, head: Head | None, cursor: str) -> bool:
        """Also compares the cursor's epoch, because a restored swarm reuses revisions."""
        return self.head == head and (self.cursor or "").partition("-")[0] == cursor.partition("-")[0]

    def get(self, key: str) -> Entry | None:
        with self._lock:
            return self._entries.get(key)

    def between(self, start: str, end: str) -> list[Entry] | None:
        """Returns the records from `start` up to but excluding `end`, or None unless all of them are known."""
        with self._lock:
            index = bisect.bisect_right(self._bounds, start)
            if index % 2 == 0 or self._bounds[index] < end:
                return None
            keys = self._keys[bisect.bisect_left(self._keys, start):bisect.bisect_left(self._keys, end)]
            return [self._entries[key] for key in keys]

    def first(self, start: str, end: str) -> list[Entry] | None:
        """Like `between`, but needs and returns only the first record."""
        with self._lock:
            index = bisect.bisect_right(self._bounds, start)
            if index % 2 == 0:
                return None
            position = bisect.bisect_left(self._keys, start)
            if position < len(self._keys) and self._keys[position] < min(end, self._bounds[index]):
                return [self._entries[self._keys[position]]]
            return None if self._bounds[index] < end else []

    def add_range(self, start: str, end: str, entries: Iterable[Entry]) -> None:
        with self._lock:
            self.reads += 1
            self._merge(entries)
            first = bisect.bisect_left(self._bounds, start)
            last = bisect.bisect_right(self._bounds, end)
            self._bounds[first:last] = [bound for bound, index in ((start, first), (end, last)) if index % 2 == 0]

    def add_commit(self, number: int, cursor: str, revision: int, entries: Iterable[Entry]) -> None:
        with self._lock:
            # This mirror began after the commit, so another client may have replaced these records in between.
            if number <= self.commits:
                return
            self.cursor = cursor
            self._merge(entries)
            self._later_commits.add(number)
            while self.commits + 1 in self._later_commits:
                self.commits += 1
                self._later_commits.remove(self.commits)
            self.revision = revision if self.commits == number else None

    def bases(self) -> dict[str, Any]:
        """Returns recent values by label. Records refer to them, so they exist as long as the head is unchanged."""
        with self._lock:
            return dict(self._bases)

    def add_bases(self, bases: dict[str, Any]) -> None:
        with self._lock:
            older = [item for item in self._bases.items() if item[0] not in bases]
            self._bases = dict([*older, *bases.items()][-_MAX_BASES:])

    def _merge(self, entries: Iterable[Entry]) -> None:
        # The size never shrinks, so that it also bounds the ranges and the commit numbers.
        self.size += ENTRY_BYTES
        for entry in entries:
            known = self._entries.get(entry.key)
            if known is None:
                bisect.insort(self._keys, entry.key)
            if known is None or known.revision < entry.revision:
                self._entries[entry.key] = entry
                self.size += ENTRY_BYTES + len(str(entry.value))
