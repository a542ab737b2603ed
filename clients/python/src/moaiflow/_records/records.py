"""Groups of records, for the framework integrations.

A scope is a group of records that is created and deleted atomically, such as a LangGraph thread. Its keys are:

    PREFIX/heads/SCOPE                            {"format": …, "generation": …, "deletions": …}
    PREFIX/commits/SCOPE/GENERATION               the number of commits, since format 2
    PREFIX/data/SCOPE/records/GENERATION/NAME     {"json": TEXT}, or a reference to a blob that holds the text
    PREFIX/data/SCOPE/blobs/…, …/uploads/…        see `blobs.py`

Only the head's generation is visible, so deleting the head deletes the scope. Every commit is conditional on the head,
and changes the head only if it removes data. Writers that add unrelated records therefore do not conflict, and an
unchanged head proves that nothing was removed during a read.

Format 2 adds deltas and the commit counter, which shows in one request whether cached records are current. A writer
that made the previous commit makes the next one exclusive: it is conditional on the counter instead of the head. After
a conflict, the writer falls back to the head. The first commit in a newer format upgrades a scope's head, and its
existing records stay readable.

Records hold JSON as text, because the hub rejects some values that Python accepts, such as very large integers.
Format 2 stores all but the shortest texts compressed, as a string instead of {"json": TEXT}.
"""

from __future__ import annotations

import datetime
import hashlib
import math
import random
import re
import time
import urllib.parse
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeVar

from .._core.cache import Cache
from . import blobs as _blobs
from . import steps as _steps
from .blobs import Blob, Conflict, StorageError, Upload
from .mirror import Head, Mirror
from .record_changes import COUNTED_FORMAT, Content, Transaction, View
from .steps import Steps

T = TypeVar("T")

# With these lengths, the longest key has fewer than 512 bytes.
_MAX_PREFIX_BYTES = 100
_MAX_SEGMENT_BYTES = 64
_PLAIN_SEGMENT = re.compile(rf"[-\w.~]{{1,{_MAX_SEGMENT_BYTES}}}", re.ASCII)
_MIN_VALUE_BYTES = 1_024
_RETRY_SECONDS = 60.0
# An estimate of a decoded document's memory, as a multiple of its compressed text.
_DECODED_RATIO = 8


def segment(name: str) -> str:
    """Encodes any string as a short part of a key, without `/` or `:`. Empty and long names start with `=`."""
    if type(name) is str and _PLAIN_SEGMENT.fullmatch(name):
        return name
    data = name.encode(errors="surrogatepass")
    if len(data) <= _MAX_SEGMENT_BYTES and len(quoted := urllib.parse.quote(data, safe="")) <= _MAX_SEGMENT_BYTES:
        return quoted or "="
    return "=" + hashlib.sha256(data).hexdigest()[:40]


def plain_name(encoded: str) -> str | None:
    """Reverses `segment`. Returns None for an empty or long name."""
    return None if encoded.startswith("=") else urllib.parse.unquote(encoded, errors="surrogatepass")


def epoch_seconds(timestamp: str) -> float:
    # Python 3.10 does not accept the suffix Z.
    return datetime.datetime.fromisoformat(timestamp.replace("Z", "+00:00")).timestamp()


def is_older(timestamp: str, seconds: float) -> bool:
    # The hub's clock may be ahead of this machine's.
    return max(0.0, time.time() - epoch_seconds(timestamp)) >= seconds


class Database:
    """All scopes under one key prefix."""

    def __init__(self, prefix: str, value_bytes: int, *, format: int = 1, cache_bytes: int = 0) -> None:
        if not 0 < len(prefix.encode()) <= _MAX_PREFIX_BYTES:
            raise ValueError(f"prefix must have 1 to {_MAX_PREFIX_BYTES} bytes, but has {len(prefix.encode())}")
        if not _MIN_VALUE_BYTES <= value_bytes <= _blobs.MAX_VALUE_BYTES:
            raise ValueError(
                f"value_bytes must be between {_MIN_VALUE_BYTES} and {_blobs.MAX_VALUE_BYTES}, but is {value_bytes}")
        self._heads = f"{prefix}/heads/"
        self._data = f"{prefix}/data/"
        self._commits = f"{prefix}/commits/"
        self._value_bytes = value_bytes
        self._format = format
        self._mirrors: Cache[Mirror] = Cache(cache_bytes)

    def scope(self, name: str) -> Scope:
        return Scope(
            self._heads + name, f"{self._data}{name}/", f"{self._commits}{name}/", self._value_bytes, self._format,
            self._mirrors)

    def scopes(self, start: str) -> Steps[list[Scope]]:
        """Lists the existing scopes whose names begin with `start`."""
        keys = yield from _steps.keys(self._heads + start)
        return [self.scope(key.removeprefix(self._heads)) for key in keys]

    def scopes_with_data(self, start: str = "") -> Steps[list[Scope]]:
        """Like `scopes`, but finds the scopes that have any data, including leftovers."""
        names: set[str] = set()

        def collect(key: str) -> bool:
            names.add(key.removeprefix(self._data).partition("/")[0])
            return False

        yield from _steps.keys(self._data + start, collect)
        return [self.scope(name) for name in sorted(names)]

    def find(self, matches: Callable[[str], bool]) -> Steps[set[tuple[str, str]]]:
        """Searches all keys for records by name. Returns scope and record names, which may include deleted ones."""

        def parts(key: str) -> list[str]:
            return key.removeprefix(self._data).split("/", 3)

        def keep(key: str) -> bool:
            found = parts(key)
            return len(found) == 4 and found[1] == "records" and matches(found[3])

        keys = yield from _steps.keys(self._data, keep)
        return {(scope, name) for scope, _, _, name in map(parts, keys)}


@dataclass(frozen=True)
class Scope:
    head_key: str
    prefix: str
    counter_prefix: str
    value_bytes: int
    format: int
    mirrors: Cache[Mirror]

    def head(self) -> Steps[Head | None]:
        reading = yield from _steps.read(self.head_key)
        if reading is None:
            return None
        found = reading.value.get("format") if isinstance(reading.value, dict) else None
        if not isinstance(found, int) or not 1 <= found <= self.format:
            raise StorageError(
                f"{self.head_key} has storage format {found}, but this version of moaiflow supports formats up to "
                f"{self.format}; upgrade moaiflow, or use another prefix")
        return Head(found, reading.value["generation"], reading.value["deletions"], reading.revision)

    def read(self, body: Callable[[View], Steps[T]], *, cached: bool = False) -> Steps[T]:
        """Runs `body` until it finishes without a concurrent deletion."""

        def attempt(is_first: bool) -> Steps[T]:
            known = self.mirrors.get(self.head_key) if is_first else None
            reads = known.reads if known else 0
            mirror = (yield from self._current_mirror(known)) if cached else None
            view = View(self, mirror.head if mirror else (yield from self.head()), mirror)
            try:
                result = yield from body(view)
            finally:
                if mirror and self.mirrors.get(self.head_key) is mirror:
                    self.cache(mirror)
            # The counter has already confirmed the records that were cached before it was read.
            if view.head and (mirror is None or mirror is not known or mirror.reads != reads or view.has_listed):
                yield from view.verify()
            return result

        return (yield from self._retry(attempt))

    def update(
        self, body: Callable[[Transaction], Steps[None]], *, cached: bool = False, alone: bool = False
    ) -> Steps[None]:
        """Runs `body` and commits its changes. Starts again after a conflict.

        With `cached`, the first attempt uses the cached records as they are, and relies on the commit's conditions.
        Pass `alone` too if you expect no concurrent commit. The first attempt can then be exclusive.
        """
        upload = Upload(self.prefix, self.value_bytes)

        def attempt(is_first: bool) -> Steps[None]:
            nonlocal upload
            if not upload.is_reusable:
                upload = Upload(self.prefix, self.value_bytes)
            upload.discard_unsent()
            known = self.mirrors.get(self.head_key) if cached and is_first else None
            # Without a cursor, the commit could not detect that the swarm was restored.
            if known and known.head and not known.cursor:
                known = None
            mirror = (known or (yield from self._current_mirror(None))) if cached else None
            head = mirror.head if mirror else (yield from self.head())
            transaction = Transaction(self, head, mirror, upload, is_optimistic=known is not None, alone=alone)
            yield from body(transaction)
            yield from transaction.commit()
            if not is_first and transaction.mirror:
                # Otherwise, two writers that take turns would conflict every time.
                transaction.mirror.revision = None

        yield from self._retry(attempt)

    def cache(self, mirror: Mirror) -> None:
        self.mirrors.put(self.head_key, mirror, mirror.size + _DECODED_RATIO * sum(map(len, mirror.decoded)))

    def delete(self, references: Callable[[Content], Iterable[Blob]]) -> Steps[None]:
        """Hides all records at once, then removes their keys."""

        def attempt(is_first: bool) -> Steps[None]:
            if head := (yield from self.head()):
                writes = [_blobs.deletion(self.head_key, if_revision=head.revision)]
                if head.format >= COUNTED_FORMAT:
                    writes.append(_blobs.deletion(self.counter_prefix + head.generation))
                yield from Upload(self.prefix, self.value_bytes).commit(writes)

        yield from self._retry(attempt)
        self.mirrors.discard(self.head_key)
        yield from self.sweep(references, abort_after=0)

    def sweep(self, references: Callable[[Content], Iterable[Blob]], abort_after: float = math.inf) -> Steps[int]:
        """Deletes the keys that no reader can reach, and returns their number. It is safe while others write.

        `references` lists the blobs that a record's document refers to. Uploads that began at least `abort_after`
        seconds ago are aborted. If their writer is still alive, it starts again.
        """
        # Data in an unknown format must not be touched.
        yield from self.head()
        aborted = []
        for key in (yield from _steps.keys(f"{self.prefix}uploads/")):
            marker = yield from _steps.read(key)
            if marker is not None and is_older(marker.timestamp, abort_after):
                aborted.append(key)
        yield from _blobs.delete_keys(aborted)

        def unreachable(is_first: bool) -> Steps[list[str]]:
            view = View(self, (yield from self.head()))
            # The order matters. Markers sort last, so an upload whose data is listed without its marker has ended. If
            # it was committed, the records that are read afterwards show that. While the head is unchanged, a new delta
            # can only extend a value that one of those records still refers to.
            paths = [key.removeprefix(self.prefix) for key in (yield from _steps.keys(self.prefix))]
            active = {path.removeprefix("uploads/") for path in paths if path.startswith("uploads/")}
            used: list[Blob] = []
            if any(path.startswith("blobs/") for path in paths):
                for record in (yield from view.contents("")):
                    used += (blob for blob in (record.blob, *references(record)) if blob)
            yield from view.verify()
            generations = {view.generation, *active}
            records = [path for path in paths if path.startswith("records/") and path.split("/")[1] not in generations]
            return _blobs.unused_chunks(paths, used, active) + records

        garbage = yield from self._retry(unreachable)
        yield from _blobs.delete_keys(self.prefix + path for path in garbage)
        return len(aborted) + len(garbage)

    def _current_mirror(self, known: Mirror | None) -> Steps[Mirror]:
        """Returns `known` if it has every commit, and otherwise replaces it with an empty mirror."""
        counter = None
        if known and known.head and known.cursor:
            counter = yield from _steps.read(self.counter_prefix + known.head.generation)
            if counter and known.belongs_to(known.head, counter.cursor) and counter.version <= known.commits:
                return known
        head = yield from self.head()
        if head is None or head.format < COUNTED_FORMAT:
            counter = None
        elif counter is None or counter.key != self.counter_prefix + head.generation:
            counter = yield from _steps.read(self.counter_prefix + head.generation)
        mirror = Mirror(head, counter.version, counter.cursor) if counter else Mirror(head)
        previous = self.mirrors.get(self.head_key)
        # A rewind can remove values without changing the head. It makes the counter's value differ from its version.
        if previous and counter and previous.belongs_to(head, counter.cursor) and counter.value == counter.version:
            mirror.add_bases(previous.bases())
        self.cache(mirror)
        return mirror

    def _retry(self, attempt: Callable[[bool], Steps[T]]) -> Steps[T]:
        """Tells `attempt` whether it is the first."""
        deadline = math.inf
        longest_pause = 0.005
        while True:
            try:
                return (yield from attempt(deadline == math.inf))
            except Conflict as conflict:
                deadline = min(deadline, time.monotonic() + _RETRY_SECONDS)
                if time.monotonic() >= deadline:
                    raise StorageError(
                        f"other clients kept changing {self.head_key} for {_RETRY_SECONDS:g} s; try again with fewer "
                        "concurrent writers") from conflict
            yield from _steps.pause(random.uniform(0, longest_pause))
            longest_pause = min(longest_pause * 2, 0.25)
