"""Stores data that is larger than one value or one request.

A blob is compressed with zlib, encoded as Base64 and cut into chunks. Below a scope's data prefix, the keys are:

    blobs/UPLOAD/DIGEST/N                        chunk N of a blob
    blobs/UPLOAD/DIGEST/DELTA/PARENT/UPLOAD/N    chunk N of a delta, which a later upload added to that blob
    uploads/UPLOAD                               exists while an upload that needs several requests is in progress

Each request of such an upload is conditional on its marker, and the last one deletes the marker. Deleting the marker
therefore aborts the upload, and the chunks of an upload without a marker are either committed or garbage.

The deltas of a blob form a tree with the blob as its root. A delta is named `dDEPTH-DIGEST`, so that a listing returns
its ancestors first. PARENT is the name of another delta, or `blob`.
"""

from __future__ import annotations

import base64
import hashlib
import json
import re
import secrets
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypedDict

from moaiflow import HubError

from .._core.printable import _PrintableError
from .._typed.stored_values import _PlainWrites
from . import steps as _steps
from .steps import Steps

if TYPE_CHECKING:
    from ..types import BatchOutcome

# The hub's limits for one value and one batch. The request size leaves room for the envelope.
MAX_VALUE_BYTES = 512 << 10
MAX_KEY_BYTES = 512
_MAX_WRITES = 1_000
MAX_REQUEST_BYTES = (4 << 20) - 1_024
# A batch becomes one journal entry. This size fits in NATS's default `max_payload` of 1 MiB.
MAX_ENTRY_BYTES = 900_000

# The parent of a blob's first deltas. It sorts before the name of any delta.
ROOT = "blob"
_CHUNK_PATH = re.compile(
    r"blobs/(?P<root>(?P<root_upload>\w+)/\w+)/"
    r"(?:(?P<delta>d\d{8}-\w+)/(?P<parent>blob|d\d{8}-\w+)/(?P<upload>\w+)/)?(?P<number>\d+)")

Write = dict[str, Any]


class StorageError(_PrintableError):
    """Data could not be stored or loaded. The message gives the cause."""


class Conflict(Exception):
    """Another client changed data that an operation depends on, so the operation must start again."""


class MissingChunk(Exception):
    """A blob was deleted after its reference was read, or it is damaged. The argument is the chunk's key."""


class _Root(TypedDict):
    # UPLOAD/DIGEST
    blob: str
    chunks: int


class Blob(_Root, total=False):
    """A reference to a blob, or to the result of applying a delta and its ancestors to that blob."""

    delta: str


@dataclass(frozen=True)
class Delta:
    parent: str
    chunks: dict[int, str]


def identity(blob: Blob) -> tuple[str, str]:
    return blob["blob"], blob.get("delta", ROOT)


def depth(delta: str) -> int:
    return 0 if delta == ROOT else int(delta[1:9])


def assignment(key: str, value: Any, **condition: int) -> Write:
    # A register is replaced as a whole, whereas a map would be merged.
    return {"state_key": key, "crdt_type": "register", "value": value, **condition}


def deletion(key: str, **condition: int) -> Write:
    return {"state_key": key, "delete": True, **condition}


def increment(key: str) -> Write:
    return {"state_key": key, "ops": [{"op": "increment", "by": 1}]}


def guard(key: str, revision: int, **fields: Any) -> Write:
    """Makes a batch conditional on a map's revision, where 0 means absent. Without `fields`, the revision stays."""
    puts = [{"op": "put", "field": name, "value": value} for name, value in fields.items()]
    # Removing an absent field stores nothing. Writing an unchanged value would add a concurrent version each time.
    return {"state_key": key, "if_revision": revision, "ops": puts or [{"op": "remove_field", "field": "absent"}]}


def batches(writes: Iterable[Write], reserved: int = 0, *, limit: int = MAX_ENTRY_BYTES) -> Iterator[list[Write]]:
    """Groups writes into requests of up to `limit` bytes, each with room for `reserved` more small writes."""
    batch: list[Write] = []
    room = 0
    for write in writes:
        size = len(json.dumps(write, ensure_ascii=False, separators=(",", ":")).encode()) + 1
        if size > room or len(batch) + reserved == _MAX_WRITES:
            if batch:
                yield batch
            batch, room = [], limit - reserved * 4 * MAX_KEY_BYTES
        batch.append(write)
        room -= size
    if batch:
        yield batch


def _fit_one_batch(writes: list[Write], reserved: int) -> bool:
    """Most commits are far below the limits, and one pass of the encoder shows that."""
    if len(writes) + reserved <= _MAX_WRITES and len(json.dumps(writes)) <= MAX_ENTRY_BYTES // 2:
        return True
    return len(list(batches(writes, reserved))) == 1


def write_all(writes: Iterable[Write]) -> Steps[None]:
    """Applies the writes atomically if the hub can store that much at once, and otherwise in several batches."""
    for batch in batches(writes, limit=MAX_REQUEST_BYTES):
        try:
            yield from _steps.write(batch)
        except HubError as error:
            if error.code != "too_large" or error._may_have_applied:
                raise
            for part in batches(batch):
                yield from _steps.write(part)


def delete_keys(keys: Iterable[str]) -> Steps[None]:
    for batch in batches(map(deletion, keys)):
        yield from _steps.write(batch)


def chunk_keys(prefix: str, blob: Blob) -> list[str]:
    return [f"{prefix}blobs/{blob['blob']}/{number}" for number in range(blob["chunks"])]


def download(prefix: str, blob: Blob) -> Steps[bytes]:
    chunks = []
    for key in chunk_keys(prefix, blob):
        reading = yield from _steps.read(key)
        if reading is None:
            raise MissingChunk(key)
        chunks.append(reading.value)
    return decode(prefix, blob["blob"], chunks)


def download_deltas(prefix: str, root: str, last: str, count: int) -> Steps[dict[str, Delta]]:
    """Reads `count` levels of a blob's deltas, up to the delta `last`. The result includes those of other branches."""
    start = f"{prefix}blobs/{root}/"
    count = min(count, depth(last))
    listing = yield from _steps.scan(start, f"{start}d{depth(last) - count + 1:08}", f"{start}{last}/~", 2 * count)
    deltas: dict[str, Delta] = {}
    for entry in listing.entries:
        path = _CHUNK_PATH.fullmatch(entry.key.removeprefix(prefix))
        if path and path["delta"] and path["parent"] < path["delta"] <= last:
            deltas.setdefault(path["delta"], Delta(path["parent"], {})).chunks[int(path["number"])] = entry.value
    return deltas


def decode(prefix: str, root: str, chunks: list[str]) -> bytes:
    try:
        return zlib.decompress(base64.b64decode("".join(chunks)))
    except (TypeError, ValueError, zlib.error) as error:
        raise damage(prefix, root, error) from error


def damage(prefix: str, root: str, cause: Exception) -> StorageError:
    return StorageError(
        f"the data under {prefix}blobs/{root} is damaged ({cause}); 'moai-flow state history' shows who changed its "
        "keys")


def unused_chunks(paths: list[str], references: Iterable[Blob], active_uploads: set[str]) -> list[str]:
    """Selects the chunks that no reference and no active upload needs. The paths are keys without the data prefix."""
    chunks = [chunk for chunk in map(_CHUNK_PATH.fullmatch, paths) if chunk]
    parents = {(chunk["root"], chunk["delta"]): chunk["parent"] for chunk in chunks if chunk["delta"]}
    used = set()
    for root, name in map(identity, references):
        while (root, name) not in used:
            used.add((root, name))
            name = parents.get((root, name), ROOT)
    return [
        chunk.string for chunk in chunks
        if (chunk["root"], chunk["delta"] or ROOT) not in used
        and (chunk["upload"] or chunk["root_upload"]) not in active_uploads]


def _digest(owner: str, data: bytes) -> str:
    return hashlib.sha256(owner.encode() + bytes(1) + data).hexdigest()[:24]


class Upload:
    """The blobs of one commit. If the commit is retried, blobs that were already sent are not sent again."""

    def __init__(self, prefix: str, value_bytes: int) -> None:
        self.id = secrets.token_hex(8)
        self.is_reusable = True
        self._prefix = prefix
        self._value_bytes = value_bytes
        self._marker = f"{prefix}uploads/{self.id}"
        # 0 until the marker is created.
        self._marker_revision = 0
        # The number of chunks of each blob and delta.
        self._sent: dict[str, int] = {}
        self._unsent: dict[str, int] = {}
        self._writes: list[Write] = []
        self.unsent_bytes = 0

    def add(self, data: bytes, owner: str = "") -> Blob:
        """Queues a blob. Equal data with the same owner is stored once."""
        name = f"{self.id}/{_digest(owner, data)}"
        return Blob(blob=name, chunks=self._queue(name, data))

    def add_delta(self, base: Blob, data: bytes) -> Blob:
        root, parent = identity(base)
        name = f"d{depth(parent) + 1:08}-{_digest(self.id + parent, data)}"
        self._queue(f"{root}/{name}/{parent}/{self.id}", data)
        return Blob(blob=root, chunks=base["chunks"], delta=name)

    def _queue(self, name: str, data: bytes) -> int:
        if known := self._sent.get(name) or self._unsent.get(name):
            return known
        text = base64.b64encode(zlib.compress(data, 1)).decode()
        # The two quotes count towards the limit.
        size = self._value_bytes - 2
        chunks = [text[start:start + size] for start in range(0, len(text), size)]
        self._unsent[name] = len(chunks)
        self._writes += map(assignment, chunk_keys(self._prefix, Blob(blob=name, chunks=len(chunks))), chunks)
        self.unsent_bytes += len(text)
        return len(chunks)

    def discard_unsent(self) -> None:
        self._unsent = {}
        self._writes = []
        self.unsent_bytes = 0

    def stage(self, writes: Iterable[Write] = ()) -> Steps[None]:
        """Sends the queued blobs, and other writes that no reader can reach before the commit."""
        for batch in batches([*self._writes, *writes], reserved=1):
            if self._marker_revision:
                yield from self._send([guard(self._marker, self._marker_revision), *batch])
            else:
                outcome = yield from self._send([guard(self._marker, 0, active=True), *batch])
                self._marker_revision = outcome["revision"]
        self._sent |= self._unsent
        self.discard_unsent()

    def commit(self, writes: list[Write]) -> Steps[BatchOutcome]:
        """Applies the writes atomically once all blobs are stored."""
        if self._writes and not _fit_one_batch([*writes, *self._writes], reserved=1):
            yield from self.stage()
        if self._marker_revision:
            writes = [*writes, deletion(self._marker, if_revision=self._marker_revision)]
        return (yield from self._send([*writes, *self._writes]))

    def _send(self, writes: list[Write]) -> Steps[BatchOutcome]:
        try:
            return (yield from _steps.write(_PlainWrites(writes)))
        except HubError as error:
            if error.code == "condition_failed":
                if error.problem.get("state_key") == self._marker:
                    self.is_reusable = False
                raise Conflict from error
            # The swarm was restored, recreated or trimmed since the cached state was read.
            if error.code in ("trimmed", "future_revision"):
                self.is_reusable = False
                if not error._may_have_applied:
                    raise Conflict from error
            # The values here are strings, so the hub can find them invalid only because of their size.
            if error.code == "value_too_large" or (error.code == "invalid" and (error.field or "").endswith("/value")):
                raise StorageError(
                    f"the swarm's limits.value_bytes is less than {self._value_bytes}; pass the swarm's limit as "
                    f"value_bytes ({error.detail})") from error
            raise
