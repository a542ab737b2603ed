"""The files of a copy's store: a lock, and a log of records with checksums (docs/internals/CopyStores.md)."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import io
import json
import os
import sys
import weakref
import zlib
from pathlib import Path

from ._encoding import _encode_json
from ._errors import StoreError
from ._models import JSON

_STORE_VERSION = 1
# The bytes that may follow even a small first record. Fewer mean more rewrites, and more mean a slower opening.
_MIN_LOG_BYTES = 1 << 20
_CHECKSUM_FORMAT = b"%08x "
_CHECKSUM_BYTES = len(_CHECKSUM_FORMAT % 0)


class _StoreFile:
    """Its methods block, and one thread uses it at a time."""

    def __init__(self, folder: str | os.PathLike[str], owner: dict[str, JSON]) -> None:
        if not os.fspath(folder):
            raise ValueError("the store cannot be empty; name a folder")
        self.folder = Path(folder).expanduser().absolute()
        self._path = self.folder / "python-copy.log"
        self._owner = owner
        self._lock: io.FileIO | None = None
        # Each checksum starts from the previous one, so a missing or repeated record is damage too.
        self._checksum = 0
        self._size = 0
        self._first_size = 0

    @property
    def needs_rewrite(self) -> bool:
        return not self._size or self._size - self._first_size > max(self._first_size, _MIN_LOG_BYTES)

    def open(self) -> list[dict[str, JSON]]:
        """Locks the store, and returns its records. The caller must call `close`, also after StoreError."""
        try:
            _create_folder(self.folder)
            self._take_lock()
            return self._read() if self._path.exists() else []
        except OSError as error:
            raise self.error("store_failed", f"cannot be opened ({error}); check the folder and its disk") from error

    def close(self) -> None:
        if self._lock is not None:
            import fcntl

            # A child that has just been forked may still have the file open.
            with self._lock, contextlib.suppress(OSError):
                fcntl.flock(self._lock, fcntl.LOCK_UN)

    def error(self, code: str, problem: str) -> StoreError:
        return StoreError(code, f"the store of {self._owner['key']} in {self.folder} {problem}")

    def append(self, record: dict[str, JSON]) -> None:
        size = self._size
        # After a failure, the end of the log is unknown.
        self._size = 0
        line = self._line(record)
        with open(self._path, "r+b") as file:
            file.seek(size)
            file.write(line)
            file.flush()
            _sync_to_disk(file.fileno())
        self._size = size + len(line)

    def rewrite(self, record: dict[str, JSON]) -> None:
        self._size = 0
        self._checksum = 0
        line = self._line({"version": _STORE_VERSION, "owner": self._owner} | record)
        _replace_file(self._path, line)
        self._size = len(line)
        self._first_size = len(line)

    def _line(self, record: dict[str, JSON]) -> bytes:
        body = _encode_json(record)
        self._checksum = zlib.crc32(body, self._checksum)
        return _CHECKSUM_FORMAT % self._checksum + body + b"\n"

    def _take_lock(self) -> None:
        import fcntl  # The rest of the client also works on systems without it.

        self._lock = io.FileIO(self.folder / "python-copy.lock", "a")
        _store_locks().add(self._lock)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise self.error("store_locked", "is in use; close the other copy, or use another folder") from None

    def _read(self) -> list[dict[str, JSON]]:
        content = self._path.read_bytes()
        *lines, tail = content.split(b"\n")
        records: list[dict[str, JSON]] = []
        for line in lines:
            if (record := self._parse(line)) is None:
                break
            if not records:
                self._check_header(record)
                self._first_size = len(line) + 1
            records.append(record)
            self._size += len(line) + 1
        # A kill can cut the last record short, but cannot put another byte in place of its line break.
        if records and len(records) == len(lines) and self._parse(tail[:-1]) is None:
            self._drop_unread()
            return records
        aside = self.folder / f"damaged-{hashlib.sha256(content).hexdigest()[:8]}.log"
        _replace_file(aside, content)
        self._drop_unread()
        raise self.error(
            "store_damaged", f"is damaged after {self._size} of {len(content)} bytes, so edits may be missing; the "
            f"whole file is kept as {aside}; open the copy again to continue with the readable part")

    def _parse(self, line: bytes) -> dict[str, JSON] | None:
        body = line[_CHECKSUM_BYTES:]
        checksum = zlib.crc32(body, self._checksum)
        with contextlib.suppress(ValueError):
            if line.startswith(_CHECKSUM_FORMAT % checksum) and isinstance(record := json.loads(body), dict):
                self._checksum = checksum
                return record
        return None

    def _check_header(self, record: dict[str, JSON]) -> None:
        if (version := record.get("version")) != _STORE_VERSION:
            raise self.error(
                "store_too_new", f"has version {version}, but this client reads {_STORE_VERSION}; upgrade moaiflow")
        if (owner := record.get("owner")) != self._owner:
            raise self.error("store_mismatch", f"belongs to another copy, {owner}; give each copy its own folder")

    def _drop_unread(self) -> None:
        """It also flushes the rest, which a killed process may have left in the system's cache."""
        if self._size:
            os.truncate(self._path, self._size)
            _sync_path(self._path)
        else:
            self._path.unlink()
        _sync_path(self.folder)


@functools.cache
def _store_locks() -> weakref.WeakSet[io.FileIO]:
    """A forked child closes these files, so that it does not keep its parent's stores locked."""
    locks: weakref.WeakSet[io.FileIO] = weakref.WeakSet()

    def close_all() -> None:
        for lock in locks:
            lock.close()

    os.register_at_fork(after_in_child=close_all)
    return locks


def _create_folder(folder: Path) -> None:
    if not folder.is_dir():
        _create_folder(folder.parent)
        folder.mkdir(exist_ok=True)
        _sync_path(folder.parent)


def _replace_file(path: Path, content: bytes) -> None:
    draft = path.with_suffix(".new")
    try:
        with open(draft, "wb", opener=functools.partial(os.open, mode=0o600)) as file:
            file.write(content)
            file.flush()
            _sync_to_disk(file.fileno())
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
    _sync_path(path.parent)


def _sync_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        _sync_to_disk(descriptor)
    finally:
        os.close(descriptor)


def _sync_to_disk(descriptor: int) -> None:
    os.fsync(descriptor)
    if sys.platform == "darwin":
        import fcntl

        # There, fsync leaves the data in the drive's cache. Some file systems lack this call.
        with contextlib.suppress(OSError):
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
