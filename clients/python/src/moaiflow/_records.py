"""Transactions on groups of records, for the framework integrations.

A scope is a group of records that is created and deleted atomically, such as a LangGraph thread. Its keys are:

    PREFIX/heads/SCOPE                            {"format": 1, "generation": …, "deletions": …}
    PREFIX/data/SCOPE/records/GENERATION/NAME     {"json": TEXT}, or a reference to a blob that holds the text
    PREFIX/data/SCOPE/blobs/…, …/uploads/…        see `_blobs`

Only the head's generation is visible, so deleting the head deletes the scope. Every commit is conditional on the head,
and changes the head only if it removes data. Writers that add unrelated records therefore do not conflict, and an
unchanged head proves that nothing was removed during a read.

Records hold JSON as ASCII text, because the hub rejects some values that Python accepts, such as very large integers.
"""

from __future__ import annotations

import datetime
import hashlib
import json
import math
import random
import time
import urllib.parse
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NoReturn, TypeVar

from . import _blobs, _steps
from ._blobs import Blob, Conflict, MissingChunk, StorageError, Upload, Write
from ._steps import Steps

T = TypeVar("T")

FORMAT = 1
# With these lengths, the longest key has fewer than 512 bytes.
_MAX_PREFIX_BYTES = 100
_MAX_SEGMENT_BYTES = 64
_MIN_VALUE_BYTES = 1_024
_RETRY_SECONDS = 60.0
# A new scope is sent in parts of about this size, to bound the memory that a copy needs.
_STAGE_BYTES = 8 << 20


def segment(name: str) -> str:
    """Encodes any string as a short part of a key, without `/` or `:`. Empty and long names start with `=`."""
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
    # When the hub stored the record.
    timestamp: str


@dataclass(frozen=True)
class _Head:
    generation: str
    deletions: int
    revision: int


class Database:
    """All scopes under one key prefix."""

    def __init__(self, prefix: str, value_bytes: int) -> None:
        if not 0 < len(prefix.encode()) <= _MAX_PREFIX_BYTES:
            raise ValueError(f"prefix must have 1 to {_MAX_PREFIX_BYTES} bytes, but has {len(prefix.encode())}")
        if not _MIN_VALUE_BYTES <= value_bytes <= _blobs.MAX_VALUE_BYTES:
            raise ValueError(
                f"value_bytes must be between {_MIN_VALUE_BYTES} and {_blobs.MAX_VALUE_BYTES}, but is {value_bytes}")
        self._heads = f"{prefix}/heads/"
        self._data = f"{prefix}/data/"
        self._value_bytes = value_bytes

    def scope(self, name: str) -> Scope:
        return Scope(self._heads + name, f"{self._data}{name}/", self._value_bytes)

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
    value_bytes: int

    def head(self) -> Steps[_Head | None]:
        reading = yield from _steps.read(self.head_key)
        if reading is None:
            return None
        found = reading.value.get("format") if isinstance(reading.value, dict) else None
        if found != FORMAT:
            raise StorageError(
                f"{self.head_key} has storage format {found}, but this version of moaiflow supports only format "
                f"{FORMAT}; upgrade moaiflow, or use another prefix")
        return _Head(reading.value["generation"], reading.value["deletions"], reading.revision)

    def read(self, body: Callable[[View], Steps[T]]) -> Steps[T]:
        """Runs `body` until it finishes without a concurrent deletion."""

        def attempt() -> Steps[T]:
            view = View(self, (yield from self.head()))
            result = yield from body(view)
            yield from view.verify()
            return result

        return (yield from self._retry(attempt))

    def update(self, body: Callable[[Transaction], Steps[None]]) -> Steps[None]:
        """Runs `body` and commits its changes. Starts again after a conflict."""
        upload = Upload(self.prefix, self.value_bytes)

        def attempt() -> Steps[None]:
            nonlocal upload
            if not upload.is_reusable:
                upload = Upload(self.prefix, self.value_bytes)
            upload.discard_unsent()
            transaction = Transaction(self, (yield from self.head()), upload)
            yield from body(transaction)
            yield from transaction.commit()

        yield from self._retry(attempt)

    def delete(self, references: Callable[[Content], Iterable[Blob]]) -> Steps[None]:
        """Hides all records at once, then removes their keys."""
        if (yield from self.head()) is not None:
            yield from _blobs.delete_keys([self.head_key])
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

        # The order matters. Markers sort last, so an upload whose data is listed without its marker has ended. If it
        # was committed, the records that are read afterwards show that.
        paths = [key.removeprefix(self.prefix).split("/") for key in (yield from _steps.keys(self.prefix))]
        active = {path[1] for path in paths if path[0] == "uploads"}
        paths = [path for path in paths if len(path) > 2 and path[1] not in active]

        def unreachable(view: View) -> Steps[list[list[str]]]:
            used: set[str] = set()
            if any(path[0] == "blobs" for path in paths):
                for record in (yield from view.contents("")):
                    used.update(blob["blob"] for blob in (record.blob, *references(record)) if blob)
            return [
                path for path in paths
                if (path[0] == "blobs" and f"{path[1]}/{path[2]}" not in used)
                or (path[0] == "records" and path[1] != view.generation)]

        garbage = yield from self.read(unreachable)
        yield from _blobs.delete_keys(self.prefix + "/".join(path) for path in garbage)
        return len(aborted) + len(garbage)

    def _retry(self, attempt: Callable[[], Steps[T]]) -> Steps[T]:
        deadline = math.inf
        longest_pause = 0.005
        while True:
            try:
                return (yield from attempt())
            except Conflict as conflict:
                deadline = min(deadline, time.monotonic() + _RETRY_SECONDS)
                if time.monotonic() >= deadline:
                    raise StorageError(
                        f"other clients kept changing {self.head_key} for {_RETRY_SECONDS:g} s; try again with fewer "
                        "concurrent writers") from conflict
            yield from _steps.pause(random.uniform(0, longest_pause))
            longest_pause = min(longest_pause * 2, 0.25)


class View:
    """Reads the records of a scope."""

    def __init__(self, scope: Scope, head: _Head | None) -> None:
        self._scope = scope
        self._head = head

    @property
    def generation(self) -> str | None:
        """None if the scope does not exist."""
        return None if self._head is None else self._head.generation

    def get(self, name: str) -> Steps[Record | None]:
        reading = None if self._head is None else (yield from _steps.read(self._key(name)))
        if reading is None:
            return None
        content = yield from self._decode(name, reading.value)
        return Record(name, content.document, content.blob, reading.revision, reading.timestamp)

    def names(self, start: str) -> Steps[list[str]]:
        keys = [] if self._head is None else (yield from _steps.keys(self._key(start)))
        return [key.removeprefix(self._key("")) for key in keys]

    def contents(self, start: str) -> Steps[list[Content]]:
        """Reads the records whose names begin with `start`, many per request."""
        items = [] if self._head is None else (yield from _steps.items(self._key(start)))
        found = []
        for key, value in items:
            found.append((yield from self._decode(key.removeprefix(self._key("")), value)))
        return found

    def download(self, blob: Blob) -> Steps[bytes]:
        try:
            return (yield from _blobs.download(self._scope.prefix, blob))
        except MissingChunk as missing:
            return (yield from self.report_missing(f"the key {missing}"))

    def report_missing(self, what: str) -> Steps[NoReturn]:
        """Raises `Conflict` if a concurrent deletion explains why data is missing, and `StorageError` otherwise."""
        yield from self.verify()
        raise StorageError(
            f"{self._scope.head_key} is damaged, because {what} is missing; do not delete its keys by hand or with a "
            "retention policy")

    def verify(self) -> Steps[None]:
        """Raises `Conflict` if any data was removed since this view was opened."""
        if self._head is not None and (yield from self._scope.head()) != self._head:
            raise Conflict

    def _key(self, name: str) -> str:
        return f"{self._scope.prefix}records/{self.generation}/{name}"

    def _decode(self, name: str, value: Any) -> Steps[Content]:
        try:
            blob = None if "json" in value else Blob(blob=value["blob"], chunks=value["chunks"])
            document = json.loads(value["json"] if blob is None else (yield from self.download(blob)))
        except (KeyError, TypeError, json.JSONDecodeError) as error:
            raise StorageError(
                f"the key {self._key(name)} is damaged; 'moai-flow state history' shows who changed it") from error
        return Content(name, document, blob)


class Transaction(View):
    """Collects changes to a scope, and creates the scope if needed. Reads do not see uncommitted changes."""

    def __init__(self, scope: Scope, head: _Head | None, upload: Upload) -> None:
        super().__init__(scope, head)
        self._upload = upload
        self._writes: list[Write] = []
        self._unsent_bytes = 0
        self._has_changes = False
        self._removes_data = False
        self._replaced: list[Blob] = []

    def add_blob(self, data: bytes) -> Blob:
        return self._upload.add(data)

    def put(self, name: str, document: Any, *, replaces: Record | None = None) -> None:
        """Stores a new or changed record. The commit conflicts unless it is still absent, or still `replaces`."""
        if replaces and replaces.document == document:
            return
        text = json.dumps(document, separators=(",", ":"))
        value: Any = {"json": text}
        size = len(json.dumps(value))
        if size > self._scope.value_bytes:
            value, size = self._upload.add(text.encode(), owner=name), 0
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
        assert self._head is None, "the records of an existing scope would be visible at once"
        if self._writes and (everything or self._unsent_bytes + self._upload.unsent_bytes > _STAGE_BYTES):
            # Another attempt must not publish this attempt's records.
            self._upload.is_reusable = False
            yield from self._upload.stage(self._writes)
            self._writes, self._unsent_bytes = [], 0

    def commit(self) -> Steps[None]:
        """Applies the changes atomically. The transaction can then collect more."""
        if not self._has_changes:
            return
        old = self._head or _Head(self._upload.id, deletions=0, revision=0)
        fields: dict[str, Any] = {}
        if self._head is None:
            fields = {"format": FORMAT, "generation": old.generation, "deletions": 0}
        elif self._removes_data:
            fields = {"deletions": old.deletions + 1}
        guard = _blobs.guard(self._scope.head_key, old.revision, **fields)
        revision = yield from self._upload.commit([guard, *self._writes])
        if fields:
            self._head = _Head(old.generation, fields["deletions"], revision)
        self._upload.is_reusable = False
        self._upload = Upload(self._scope.prefix, self._scope.value_bytes)
        replaced, self._replaced, self._writes = self._replaced, [], []
        self._has_changes = self._removes_data = False
        yield from _blobs.delete_keys(key for blob in replaced for key in _blobs.chunk_keys(self._scope.prefix, blob))

    def _key(self, name: str) -> str:
        return f"{self._scope.prefix}records/{self.generation or self._upload.id}/{name}"
