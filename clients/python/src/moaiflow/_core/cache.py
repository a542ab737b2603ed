"""A cache with a size limit."""

from __future__ import annotations

import collections
import threading
from collections.abc import Hashable
from typing import Generic, TypeVar

T = TypeVar("T")

DEFAULT_CACHE_BYTES = 128 << 20
# An estimate of the memory that Python needs for a cached key and its metadata.
ENTRY_BYTES = 500


class Cache(Generic[T]):
    """Evicts the least recently used entries. It is thread-safe."""

    def __init__(self, capacity: int) -> None:
        if capacity < 0:
            raise ValueError("cache_bytes must not be negative")
        self._capacity = capacity
        self._size = 0
        self._entries: collections.OrderedDict[Hashable, tuple[T, int]] = collections.OrderedDict()
        self._lock = threading.RLock()

    def get(self, key: Hashable) -> T | None:
        with self._lock:
            if key not in self._entries:
                return None
            self._entries.move_to_end(key)
            return self._entries[key][0]

    def put(self, key: Hashable, value: T, size: int) -> None:
        size += ENTRY_BYTES
        with self._lock:
            self.discard(key)
            if size <= self._capacity:
                self._entries[key] = (value, size)
                self._size += size
            while self._size > self._capacity:
                self.discard(next(iter(self._entries)))

    def discard(self, key: Hashable) -> None:
        with self._lock:
            if key in self._entries:
                self._size -= self._entries.pop(key)[1]
