"""Reads and changes the records of one scope. `records.py` describes the keys."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NoReturn

from . import blobs as _blobs
from . import steps as _steps
from .blobs import Blob, Conflict, MissingChunk, StorageError, Upload, Write
from .compression import compress, decompress
from .mirror import Head, Mirror
from .steps import Entry, Steps

if TYPE_CHECKING:
    from ..types import BatchOutcome
    from .records import Scope

# The first format that has a commit counter.
COUNTED_FORMAT = 2
# These characters sort before and after every character of a record's name.
_LOWEST = " "
_HIGHEST = "\x7f"
# A new scope is sent in parts of about this size, to bound the memory that a copy needs.
_STAGE_BYTES = 8 << 20
# Compression would not shorten a document of this size.
_PLAIN_BYTES = 80
# A larger document is not kept in its decoded form.
_DECODED_BYTES = 8 << 10
_RECORD_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))
_ASCII_ENCODER = json.JSONEncoder(separators=(",", ":"))


@dataclass(frozen=True)
class Content:
    """A record without the details that only a single read returns."""

    name: str
    document: Any
    # The blob that holds the document, if it does not fit in one value.
    blob: Blob | None


@dataclass(frozen=True)
class Record(Content):
    revision: int
    # When the hub stored the record. It is empty if the record was cached by its own commit.
    timestamp: str


class View:
    """Reads the records of a scope, from a mirror if it has one."""

    def __init__(self, scope: Scope, head: Head | None, mirror: Mirror | None = None) -> None:
        self.scope = scope
        self.head = head
        self.mirror = mirror
        # Whether names were read from the hub, which the mirror does not record.
        self.has_listed = False
        # The size of the values that callers have loaded through this view.
        self.loaded_bytes = 0

    @property
    def generation(self) -> str | None:
        """None if the scope does not exist."""
        return None if self.head is None else self.head.generation

    def get(self, name: str) -> Steps[Record | None]:
        key = self._key(name)
        entry = self.mirror.get(key) if self.mirror else None
        if entry is None and self.head:
            reading = yield from _steps.read(key)
            entry = Entry(key, reading.value, reading.revision, reading.timestamp) if reading else None
            if self.mirror:
                self.mirror.add_range(key, key + _LOWEST, [entry] if entry else [])
        if entry is None:
            return None
        if self.mirror and isinstance(entry.value, str) and (document := self.mirror.decoded.get(entry.value)):
            return Record(name, document, None, entry.revision, entry.timestamp)
        content = yield from self._decode(name, entry.value)
        return Record(name, content.document, content.blob, entry.revision, entry.timestamp)

    def get_optional(self, name: str) -> Steps[Record | None]:
        """Like `get`, but needs no request if the mirror shows that the record is absent."""
        if self.mirror and self.mirror.between(self._key(name), self._key(name) + _LOWEST) == []:
            return None
        return (yield from self.get(name))

    def names(self, start: str) -> Steps[list[str]]:
        entries = self._known(start, start)
        if entries is None:
            self.has_listed = True
            keys = yield from _steps.keys(self._key(start))
        else:
            keys = [entry.key for entry in entries]
        return [key.removeprefix(self._key("")) for key in keys]

    def contents(self, start: str) -> Steps[list[Content]]:
        """Reads the records whose names begin with `start`, many per request."""
        entries = self._known(start, start)
        if entries is None:
            entries = (yield from _steps.scan(self._key(start))).entries
            if self.mirror:
                self.mirror.add_range(self._key(start), self._key(start) + _HIGHEST, entries)
        found = []
        for entry in entries:
            found.append((yield from self._decode(entry.key.removeprefix(self._key("")), entry.value)))
        return found

    def following(self, name: str) -> Steps[Content | None]:
        """Reads the next record of the same folder, in key order."""
        key = self._key(name)
        folder = key[:key.rindex("/") + 1]
        entries = self.mirror.first(key + _LOWEST, folder + _HIGHEST) if self.mirror else None
        if entries is None:
            page = yield from _steps.page(folder, key, 1)
            entries = page.entries
            if self.mirror:
                self.mirror.add_range(key + _LOWEST, page.next + _LOWEST if page.next else folder + _HIGHEST, entries)
        if not entries:
            return None
        return (yield from self._decode(entries[0].key.removeprefix(self._key("")), entries[0].value))

    def prefetch(self, folder: str, first: str, last: str, expected: int) -> Steps[None]:
        """Fills the mirror with a folder's records, from `first` through those that begin with `last`.

        If the listing reaches the folder's end, the mirror also learns that there are no later records.
        """
        if self.mirror is None or self._known(folder + first, folder + last) is not None:
            return
        prefix = self._key(folder)
        start = prefix + first
        # A listing excludes the key `after`, so this is just below `start`. Keys cannot contain `_HIGHEST`.
        after = start[:-1] + chr(ord(start[-1]) - 1) + "\u00ff"
        listing = yield from _steps.scan(prefix, after, prefix + last + _HIGHEST, expected)
        self.mirror.add_range(start, listing.next + _LOWEST if listing.next else prefix + _HIGHEST, listing.entries)

    def download(self, blob: Blob) -> Steps[bytes]:
        try:
            return (yield from _blobs.download(self.scope.prefix, blob))
        except MissingChunk as missing:
            return (yield from self.report_missing(f"the key {missing}"))

    def report_missing(self, what: str) -> Steps[NoReturn]:
        """Raises `Conflict` if a concurrent deletion explains why data is missing, and `StorageError` otherwise."""
        yield from self.verify()
        raise StorageError(
            f"{self.scope.head_key} is damaged, because {what} is missing; do not delete its keys by hand or with a "
            "retention policy")

    def verify(self) -> Steps[None]:
        """Raises `Conflict` if the scope was created, or any data was removed, since this view was opened."""
        if (yield from self.scope.head()) != self.head:
            raise Conflict

    def _known(self, first: str, last: str) -> list[Entry] | None:
        if self.head is None:
            return []
        return self.mirror.between(self._key(first), self._key(last) + _HIGHEST) if self.mirror else None

    def _key(self, name: str) -> str:
        return f"{self.scope.prefix}records/{self.generation}/{name}"

    def _decode(self, name: str, value: Any) -> Steps[Content]:
        blob = None
        try:
            if isinstance(value, str):
                text = decompress(value)
            elif "json" in value:
                text = value["json"]
            else:
                blob = Blob(blob=value["blob"], chunks=value["chunks"])
                text = yield from self.download(blob)
            document = json.loads(text)
        except (KeyError, TypeError, ValueError) as error:
            raise StorageError(
                f"the key {self._key(name)} is damaged; 'moai-flow state history' shows who changed it") from error
        return Content(name, document, blob)


class Transaction(View):
    """Collects changes to a scope, and creates the scope if needed. Reads do not see uncommitted changes."""

    def __init__(
        self, scope: Scope, head: Head | None, mirror: Mirror | None, upload: Upload, *, is_optimistic: bool,
        alone: bool,
    ) -> None:
        super().__init__(scope, head, mirror)
        # The values that later transactions can use as bases, once this one is committed.
        self.bases: dict[str, Any] = {}
        # The new documents that the commit will put, unless a later change takes them out.
        self.deferred: dict[str, Any] = {}
        # Whether the mirror may be stale.
        self._is_optimistic = is_optimistic
        # The counter's revision that an exclusive commit requires.
        self._required = mirror.revision if mirror and alone else None
        self._upload = upload
        self._decoded: dict[str, Any] = {}
        self._writes: list[Write] = []
        self._unsent_bytes = 0
        self._has_changes = False
        self._removes_data = False
        self._replaced: list[Blob] = []

    @property
    def is_exclusive(self) -> bool:
        """Whether the commit conflicts with every other commit, which confirms all that the transaction has read."""
        return self._required is not None

    def get_optional(self, name: str) -> Steps[Record | None]:
        """May assume that an uncached record is absent. Put the record afterwards, so that the commit checks that."""
        if self._is_optimistic and self.mirror and self.mirror.get(self._key(name)) is None:
            return None
        return (yield from self.get(name))

    def verify(self) -> Steps[None]:
        if self._is_optimistic:
            raise Conflict
        yield from super().verify()

    def collect(self, bodies: Sequence[Callable[[Transaction], Steps[None]]]) -> Steps[None]:
        """Adds independent changes. Raises `StorageError` if they are too large to share a commit."""
        for body in bodies:
            counts = len(self._writes), len(self.deferred)
            yield from body(self)
            # The other bodies' writes would not check the cached records that made this change seem unnecessary.
            if self._is_optimistic and (len(self._writes), len(self.deferred)) == counts:
                raise Conflict
        self._put_deferred()
        if len(bodies) > 1 and self._unsent_bytes > _blobs.MAX_ENTRY_BYTES:
            raise StorageError(f"{len(bodies)} changes of {self.scope.head_key} do not fit in one commit")

    def add_delta(self, base: Blob, data: bytes) -> Blob:
        return self._upload.add_delta(base, data)

    def add_blob(self, data: bytes) -> Blob:
        return self._upload.add(data)

    def put(self, name: str, document: Any, *, replaces: Record | None = None) -> None:
        """Stores a new or changed record. The commit conflicts unless it is still absent, or still `replaces`."""
        if replaces and replaces.document == document:
            return
        encoder = _ASCII_ENCODER if self.scope.format == 1 else _RECORD_ENCODER
        data = encoder.encode(document).encode(errors="surrogatepass")
        is_plain = self.scope.format == 1 or (len(data) <= _PLAIN_BYTES and data.isascii())
        value: Any = {"json": data.decode()} if is_plain else compress(data)
        # Base64 needs no escapes, only two quotes.
        size = len(json.dumps(value)) if is_plain else len(value) + 2
        if size > self.scope.value_bytes:
            value = self._upload.add(data, owner=name)
            size = 0
        elif not is_plain and len(data) <= _DECODED_BYTES:
            self._decoded[value] = document
        self._writes.append(_blobs.assignment(self._key(name), value, if_revision=replaces.revision if replaces else 0))
        self._unsent_bytes += size
        self._has_changes = True
        if replaces and replaces.blob:
            self._replaced.append(replaces.blob)
            self.mark_removal()

    def remove(self, name: str, *, replaces: Record | None = None) -> None:
        """Removes a record. If `replaces` is given, the commit conflicts unless the record is unchanged."""
        condition = {"if_revision": replaces.revision} if replaces else {}
        self._writes.append(_blobs.deletion(self._key(name), **condition))
        self._has_changes = True
        self.mark_removal()

    def mark_removal(self) -> None:
        """Restarts concurrent readers and writers. Call it when a new document drops a reference to a blob."""
        self._removes_data = True

    def stage(self, *, everything: bool = False) -> Steps[None]:
        """Sends the records of a new scope ahead of the commit, so that they need not fit in one request."""
        assert self.head is None, "the records of an existing scope would be visible at once"
        if (everything and self._writes) or self._unsent_bytes + self._upload.unsent_bytes > _STAGE_BYTES:
            # Another attempt must not publish this attempt's records.
            self._upload.is_reusable = False
            yield from self._upload.stage(self._writes)
            self._writes = []
            self._unsent_bytes = 0

    def commit(self) -> Steps[None]:
        """Applies the changes atomically. The transaction can then collect more."""
        self._put_deferred()
        if not self._has_changes:
            # Without a request, nothing would check the cached records that made a change seem unnecessary.
            if self._is_optimistic:
                raise Conflict
            return
        format = self.scope.format
        old = self.head or Head(format, self._upload.id, deletions=0, revision=0)
        fields: dict[str, Any] = {}
        if self.head is None:
            fields = {"format": format, "generation": old.generation, "deletions": 0}
        elif old.format != format:
            fields = {"format": format, "deletions": old.deletions + 1}
        elif self._removes_data:
            fields = {"deletions": old.deletions + 1}
        writes = [*self._writes]
        # The counter changes whenever the head does, so its condition covers the head's.
        if fields or not self.is_exclusive:
            writes.insert(0, _blobs.guard(self.scope.head_key, old.revision, **fields))
        if format >= COUNTED_FORMAT:
            count = _blobs.increment(self.scope.counter_prefix + old.generation)
            if self._is_optimistic and self.mirror and self.mirror.cursor:
                # The hub rejects this base if the swarm was restored, in which case revisions prove nothing.
                count["base"] = self.mirror.cursor
            if self.is_exclusive:
                count["if_revision"] = self._required
            writes.append(count)
        outcome = yield from self._upload.commit(writes)
        if fields:
            self.head = Head(format, old.generation, fields["deletions"], outcome["revision"])
        if self.mirror:
            self._cache_commit(outcome, is_creation=old.revision == 0)
        self._upload.is_reusable = False
        self._upload = Upload(self.scope.prefix, self.scope.value_bytes)
        replaced = self._replaced
        self._replaced = []
        self._writes = []
        self._decoded = {}
        self._required = None
        self._has_changes = False
        self._removes_data = False
        for blob in replaced:
            yield from _blobs.delete_keys(_blobs.chunk_keys(self.scope.prefix, blob))

    def _put_deferred(self) -> None:
        while self.deferred:
            self.put(*self.deferred.popitem())

    def _cache_commit(self, outcome: BatchOutcome, *, is_creation: bool) -> None:
        results = {result["state_key"]: result for result in outcome["keys"]}
        number = results[f"{self.scope.counter_prefix}{self.generation}"]["version"]
        mirror = self.scope.mirrors.get(self.scope.head_key)
        if mirror is None or not mirror.belongs_to(self.head, outcome["cursor"]):
            mirror = Mirror(self.head, number - 1)
            if is_creation:
                mirror.add_range(self._key(""), self._key(_HIGHEST), [])
        entries = [
            Entry(write["state_key"], write["value"], outcome["revision"], "")
            for write in self._writes if "value" in write]
        mirror.add_commit(number, outcome["cursor"], outcome["revision"], entries)
        mirror.decoded = self._decoded
        if self.bases:
            mirror.add_bases(self.bases)
        self.scope.cache(mirror)
        self.mirror = mirror

    def _key(self, name: str) -> str:
        return f"{self.scope.prefix}records/{self.generation or self._upload.id}/{name}"
