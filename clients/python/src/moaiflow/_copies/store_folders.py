"""Finds, inspects and removes the stores below a folder. Its functions block."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from .._core.errors import StoreError
from .._core.frozen import _freeze
from .._core.models import JSON
from .collection_store import _CollectionFile
from .copy_store import _replaying
from .store_file import _COLLECTION_LOG, _STORE_LOCK, _STORE_LOG, _StoreFile
from .store_records import _StoreReplay

# The most stores that the error for unsent edits names.
_MAX_NAMED_STORES = 5


@dataclass(frozen=True)
class _StoreScope:
    """The stores below `root` that belong to a swarm and to one of `agents`. A read-only store has the agent None."""

    root: Path
    swarm: str
    agents: frozenset[str | None]

    def covers(self, file: _StoreFile) -> bool:
        return self._has_owner(file.owner) and file.folder.resolve().is_relative_to(self.root.resolve())

    def find(self) -> list[_StoreFile]:
        """Includes the stores that name no owner, because they may be in scope."""
        found = []
        for folder in sorted(self._folders()):
            kind = _CollectionFile if _CollectionFile.is_in(folder) else _StoreFile
            owner = None
            # The error comes again when the store is read, where it does not affect the other stores.
            with contextlib.suppress(StoreError):
                owner = kind(folder, None).read_owner()
            # Without a readable owner, only the lock's file shows that the folder is a store.
            if self._has_owner(owner) or (owner is None and _has_lock_file(folder)):
                found.append(kind(folder, owner, is_brief=True))
        return found

    def _has_owner(self, owner: dict[str, JSON] | None) -> bool:
        return owner is not None and owner["swarm"] == self.swarm and owner["agent"] in self.agents

    def _folders(self) -> Iterator[Path]:
        def check(error: OSError) -> None:
            # This user cannot have a store in a subfolder that it must not read, such as lost+found.
            is_foreign = isinstance(error, PermissionError) and Path(error.filename) != self.root
            if not (is_foreign or isinstance(error, FileNotFoundError)):
                detail = f"cannot search {self.root} for stores ({error}); check the folder and its disk"
                raise StoreError("store_failed", detail) from error

        for folder, _, names in os.walk(self.root, onerror=check):
            if _STORE_LOG in names or _COLLECTION_LOG in names or _STORE_LOCK in names:
                yield Path(folder)


def _has_lock_file(folder: Path) -> bool:
    with contextlib.suppress(OSError):
        return (folder / _STORE_LOCK).is_file() and (folder / _STORE_LOCK).stat().st_size == 0
    return False


@contextlib.contextmanager
def _locking(file: _StoreFile) -> Iterator[bool]:
    """Yields False if the store has been removed, or replaced by that of another owner."""
    with contextlib.closing(file):
        yield file.take_lock() and file.is_unclaimed_by_others()


def _replay_of(file: _StoreFile) -> _StoreReplay:
    replay = _StoreReplay()
    records = file.read()
    with _replaying(file):
        for record in records:
            replay.add(_freeze(record))
    return replay


def _inspect_store(file: _StoreFile) -> _StoreReplay:
    """Reads a store without changing it. One that was removed meanwhile is empty."""
    with _locking(file) as exists:
        return _replay_of(file) if exists else _StoreReplay()


def _check_stores(
    scope: _StoreScope, open_files: Mapping[_StoreFile, bool], *, discard_unsent: bool
) -> list[_StoreFile]:
    """Raises StoreError unless all stores can be removed, and returns the closed ones.

    `open_files` has the stores of the caller's copies, and says whether each copy has pending edits.
    """
    open_folders = {file.folder.resolve() for file in open_files}
    files = [file for file in scope.find() if file.folder.resolve() not in open_folders]
    unsent = [
        file for file, has_edits in open_files.items()
        if not discard_unsent and (has_edits or _has_unsent_edits(file, is_open=True))]
    for file in files:
        with _locking(file) as exists:
            if exists and not discard_unsent and _has_unsent_edits(file):
                unsent.append(file)
    if unsent:
        raise _unsent_error(unsent)
    return files


def _remove_stores(scope: _StoreScope, *, discard_unsent: bool) -> None:
    """Checks all stores before it removes any. It locks one at a time, because a process can open only so many files.

    So it checks each store again before its removal. If another process has used one between the two checks, the call
    fails after it has removed some of the others.
    """
    files = _check_stores(scope, {}, discard_unsent=discard_unsent)
    # A folder can be empty only after the stores within it are gone.
    for file in reversed(files):
        with _locking(file) as exists:
            if not exists:
                continue
            if not discard_unsent and _has_unsent_edits(file):
                raise _unsent_error([file])
            file.remove()
            if file.folder != scope.root:
                with contextlib.suppress(OSError):  # The folder has other files.
                    file.folder.rmdir()


def _has_unsent_edits(file: _StoreFile, *, is_open: bool = False) -> bool:
    """Raises StoreError if that is unknown. It does not read the log that an open copy is writing."""
    if isinstance(file, _CollectionFile) or (file.owner is not None and file.owner["agent"] is None):
        return False
    try:
        if damaged := file.damaged_logs():
            raise file.error("store_damaged", f"has the damaged log {damaged[0].name}, which may have unsent edits")
        return not is_open and bool(_replay_of(file).edits)
    except StoreError as error:
        if error.code == "store_failed":
            raise
        raise StoreError(error.code, f"{error.detail}; to remove it anyway, pass discard_unsent=True") from error


def _unsent_error(files: list[_StoreFile]) -> StoreError:
    names = ", ".join(str(file.folder) for file in files[:_MAX_NAMED_STORES])
    rest = f" and {len(files) - _MAX_NAMED_STORES} more" if len(files) > _MAX_NAMED_STORES else ""
    return StoreError(
        "store_unsent", f"unsent edits remain in {names}{rest}; call send_stored() first, or pass discard_unsent=True")
