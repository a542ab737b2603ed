"""The requests that read and write files, and the retries of conditional writes."""

from __future__ import annotations

import contextlib
import json
import random
from collections.abc import Callable, Iterator
from typing import TypeVar

from moaiflow import DocumentWrite, HubError, MergeConflict

from .._records import blobs as _blobs
from .._records import steps as _steps
from .._records.blobs import Write
from .._records.steps import Steps
from . import parts
from .contents import Content, File, decode, encode, stored_size
from .errors import FileError, IsFolder, NotFound
from .guesses import Guesses
from .paths import Root

T = TypeVar("T")

_ATTEMPTS = 50
# The longest pause in seconds, after the first attempt and after any attempt.
_FIRST_PAUSE = 0.01
_MAX_PAUSE = 0.5
# The statuses with which the hub rejects one write, for example for a limit, a policy or a token's role.
_REFUSALS = (400, 403, 409, 413, 422)
# The most bytes of content that go into one batch, whose limit is 4 MiB.
_BATCH_BYTES = 3 << 20


class Outdated(Exception):
    """Another agent changed a file between an operation's read and its write."""


def find(root: Root, key: str) -> Steps[File | None]:
    reading = None if key == root.prefix else (yield from _steps.read(key))
    for _ in range(_ATTEMPTS):
        if reading is None or not (part_keys := parts.keys(root, reading.value)):
            break
        if loaded := (yield from parts.load(part_keys)):
            return File(root.path(key), key, parts.joined(loaded), reading.revision, reading.timestamp, loaded)
        earlier, reading = reading, (yield from _steps.read(key))
        if reading and reading.revision == earlier.revision:
            break
    if reading is None:
        return None
    content = decode(reading.value)
    if content is None:
        raise FileError(f"{root.path(key)} holds shared state that is not a file. Use another path.")
    return File(root.path(key), key, content, reading.revision, reading.timestamp)


def require(root: Root, key: str) -> Steps[File]:
    file = yield from find(root, key)
    if file is None:
        raise IsFolder(root.path(key)) if (yield from is_folder(root, key)) else NotFound(root.path(key))
    return file


def is_folder(root: Root, key: str) -> Steps[bool]:
    return key == root.prefix or bool((yield from _steps.page(f"{key}/", limit=1, values=False)).entries)


def check_folders(root: Root, key: str) -> Steps[None]:
    """Refuses to create a file below another file."""
    for folder in root.folders(key):
        first = (yield from _steps.page(folder, limit=1, values=False)).entries
        if not first:
            return
        if first[0].key == folder:
            raise FileError(f"{root.path(folder)} is a file, so it cannot contain {root.path(key)}. Use another path.")


def creation(key: str, content: Content) -> Write:
    return dict(DocumentWrite.merge(key, encode(content), if_revision=0, type="register", keep=False))


def deletion(key: str, revision: int) -> Write:
    return _blobs.deletion(key, if_revision=revision)


def commit(path: str, writes: list[Write]) -> Steps[None]:
    """Applies writes atomically. It raises `Outdated` if a condition fails, and passes on `MergeConflict`."""
    with _file_errors(path):
        yield from _steps.write(writes)


def commit_document(path: str, write: Write) -> Steps[Guesses | None]:
    """Applies one document write of any size, as `commit` does. Returns None if the key is absent afterwards."""
    with _file_errors(path):
        if len(json.dumps(write)) > _BATCH_BYTES:
            merged = yield from _steps.write_document(write)
            return Guesses(merged.combined, merged.combined_count) if merged.revision > 0 else None
        (outcome,) = (yield from _steps.write([write]))["keys"]
        return Guesses(outcome.get("combined", ()), outcome.get("combined_count", 0)) if outcome["revision"] else None


def overwrite(root: Root, key: str, content: Content, replaced: File | None) -> Steps[None]:
    """Stores content of any size, in parts if necessary. It raises `Outdated` unless the file is still `replaced`."""
    path = root.path(key)
    limit = min((yield from _steps.value_limit()), _blobs.MAX_ENTRY_BYTES)
    earlier = replaced.parts if replaced else ()
    current = parts.split(root, content, limit, earlier) if stored_size(path, content) > limit else []
    added = [part for part in current if part not in earlier]
    write = {
        "state_key": key, "value": parts.index(root, current) if current else encode(content),
        "if_revision": replaced.revision if replaced else 0}
    try:
        for writes in _blobs.batches(creation(part.key, part.content) for part in added):
            yield from commit(path, writes)
        yield from commit(path, [write, *(_blobs.deletion(part.key) for part in earlier if part not in current)])
    except (Outdated, FileError) as error:
        # After a lost response, the file may already name the new parts.
        if not getattr(error.__cause__, "_may_have_applied", False):
            with contextlib.suppress(HubError):
                yield from _blobs.delete_keys(part.key for part in added)
        raise


@contextlib.contextmanager
def _file_errors(path: str) -> Iterator[None]:
    try:
        yield
    except HubError as error:
        if error._may_have_applied:
            raise FileError(
                f"{path} may have been changed, but the hub's response was lost ({error.code}). Read it, and repeat "
                "the change only if it is missing.") from error
        if error.code == "condition_failed":
            raise Outdated from error
        if error.status in _REFUSALS and not isinstance(error, MergeConflict):
            raise FileError(f"{path} was not changed, because the hub rejected the write: {error.detail}") from error
        raise


def retrying(path: str, attempt: Callable[[], Steps[T]]) -> Steps[T]:
    longest_pause = _FIRST_PAUSE
    for _ in range(_ATTEMPTS):
        try:
            return (yield from attempt())
        except Outdated:
            yield from _steps.pause(random.uniform(0, longest_pause))
            longest_pause = min(2 * longest_pause, _MAX_PAUSE)
    raise FileError(f"Other agents changed {path} during each of {_ATTEMPTS} attempts. Try again later.")
