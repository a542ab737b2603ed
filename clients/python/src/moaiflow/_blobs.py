"""Stores data that is larger than one value or one request.

A blob is compressed with zlib, encoded as Base64 and cut into chunks. Below a scope's data prefix, the keys are:

    blobs/UPLOAD/DIGEST/N    chunk N of a blob
    uploads/UPLOAD           exists while an upload that needs several requests is in progress

Each request of such an upload is conditional on its marker, and the last one deletes the marker. Deleting the marker
therefore aborts the upload, and the chunks of an upload without a marker are either committed or garbage.
"""

from __future__ import annotations

import base64
import hashlib
import json
import uuid
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, TypedDict

from moaiflow import HubError

from . import _steps
from ._steps import Steps

# The hub's limits for one value and one batch. The request size leaves room for the envelope.
MAX_VALUE_BYTES = 512 << 10
MAX_KEY_BYTES = 512
_MAX_WRITES = 1_000
_MAX_REQUEST_BYTES = (4 << 20) - 1_024

Write = dict[str, Any]


class StorageError(Exception):
    """Data could not be stored or loaded. The message gives the cause."""


class Conflict(Exception):
    """Another client changed data that an operation depends on, so the operation must start again."""


class MissingChunk(Exception):
    """A blob was deleted after its reference was read, or it is damaged. The argument is the chunk's key."""


class Blob(TypedDict):
    """A reference to a blob."""

    # UPLOAD/DIGEST
    blob: str
    chunks: int


def assignment(key: str, value: Any, **condition: int) -> Write:
    # A register is replaced as a whole, whereas a map would be merged.
    return {"state_key": key, "crdt_type": "register", "value": value, **condition}


def deletion(key: str, **condition: int) -> Write:
    return {"state_key": key, "delete": True, **condition}


def guard(key: str, revision: int, **fields: Any) -> Write:
    """Makes a batch conditional on a map's revision, where 0 means absent. Without `fields`, the revision stays."""
    puts = [{"op": "put", "field": name, "value": value} for name, value in fields.items()]
    # Removing an absent field stores nothing. Writing an unchanged value would add a concurrent version each time.
    return {"state_key": key, "if_revision": revision, "ops": puts or [{"op": "remove_field", "field": "absent"}]}


def batches(writes: Iterable[Write], reserved: int = 0) -> Iterator[list[Write]]:
    """Groups writes into as few requests as possible, each with room for `reserved` more small writes."""
    batch: list[Write] = []
    room = 0
    for write in writes:
        size = len(json.dumps(write, ensure_ascii=False, separators=(",", ":")).encode()) + 1
        if size > room or len(batch) + reserved == _MAX_WRITES:
            if batch:
                yield batch
            batch, room = [], _MAX_REQUEST_BYTES - reserved * 4 * MAX_KEY_BYTES
        batch.append(write)
        room -= size
    if batch:
        yield batch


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
    try:
        return zlib.decompress(base64.b64decode("".join(chunks)))
    except (TypeError, ValueError, zlib.error) as error:
        raise StorageError(
            f"the data under {prefix}blobs/{blob['blob']} is damaged ({error}); 'moai-flow state history' shows who "
            "changed its keys") from error


class Upload:
    """The blobs of one commit. If the commit is retried, blobs that were already sent are not sent again."""

    def __init__(self, prefix: str, value_bytes: int) -> None:
        self.id = uuid.uuid4().hex
        self.is_reusable = True
        self._prefix = prefix
        self._value_bytes = value_bytes
        self._marker = f"{prefix}uploads/{self.id}"
        # 0 until the marker is created.
        self._marker_revision = 0
        self._sent: dict[str, Blob] = {}
        self._unsent: dict[str, Blob] = {}
        self._writes: list[Write] = []
        self.unsent_bytes = 0

    def add(self, data: bytes, owner: str = "") -> Blob:
        """Queues a blob. Equal data with the same owner is stored once."""
        name = f"{self.id}/{hashlib.sha256(owner.encode() + bytes(1) + data).hexdigest()[:32]}"
        if known := self._sent.get(name) or self._unsent.get(name):
            return known
        text = base64.b64encode(zlib.compress(data, 1)).decode()
        # The two quotes count towards the limit.
        size = self._value_bytes - 2
        chunks = [text[start:start + size] for start in range(0, len(text), size)]
        blob = self._unsent[name] = Blob(blob=name, chunks=len(chunks))
        self._writes += map(assignment, chunk_keys(self._prefix, blob), chunks)
        self.unsent_bytes += len(text)
        return blob

    def discard_unsent(self) -> None:
        self._unsent, self._writes, self.unsent_bytes = {}, [], 0

    def stage(self, writes: Iterable[Write] = ()) -> Steps[None]:
        """Sends the queued blobs, and other writes that no reader can reach before the commit."""
        for batch in batches([*self._writes, *writes], reserved=1):
            if self._marker_revision:
                yield from self._send([guard(self._marker, self._marker_revision), *batch])
            else:
                self._marker_revision = yield from self._send([guard(self._marker, 0, active=True), *batch])
        self._sent |= self._unsent
        self.discard_unsent()

    def commit(self, writes: list[Write]) -> Steps[int]:
        """Applies the writes atomically once all blobs are stored, and returns their revision."""
        if self._writes and len(list(batches([*writes, *self._writes], reserved=1))) > 1:
            yield from self.stage()
        if self._marker_revision:
            writes = [*writes, deletion(self._marker, if_revision=self._marker_revision)]
        return (yield from self._send([*writes, *self._writes]))

    def _send(self, writes: list[Write]) -> Steps[int]:
        try:
            return (yield from _steps.write(writes))
        except HubError as error:
            if error.code == "condition_failed":
                if error.problem.get("state_key") == self._marker:
                    self.is_reusable = False
                raise Conflict from error
            # The values here are strings, so the hub can find them invalid only because of their size.
            if error.code == "value_too_large" or (error.code == "invalid" and (error.field or "").endswith("/value")):
                raise StorageError(
                    f"the swarm's limits.value_bytes is less than {self._value_bytes}; pass the swarm's limit as "
                    f"value_bytes ({error.detail})") from error
            raise
