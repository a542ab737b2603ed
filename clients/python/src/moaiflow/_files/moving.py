"""Renames and deletes files and folders for one reader."""

from __future__ import annotations

from collections.abc import Callable

from .._records import blobs as _blobs
from .._records import steps as _steps
from .._records.blobs import Write
from .._records.steps import Entry, Steps
from . import parts, storage
from .contents import Content, File
from .errors import FileError, InvalidPath, NotFound
from .listing import Listing
from .paths import Root
from .reader import Reader

# A rename is one request. The hub accepts 1,000 writes and 4 MiB, and each file needs two writes.
_MAX_RENAMED_FILES = 500
_MAX_RENAMED_BYTES = 4 << 20


class Mover:
    """Each write is conditional on the revision that was read, so it cannot discard a concurrent edit."""

    def __init__(self, root: Root, listing: Listing, reader: Reader, is_archive: Callable[[str], bool]) -> None:
        self._root = root
        self._listing = listing
        self._reader = reader
        self._is_archive = is_archive

    def rename(self, source: str, destination: str) -> Steps[None]:
        """Moves a file or a folder atomically, to a path that does not exist."""
        old = self._root.key(source)
        new = self._root.key(destination)
        if f"{new}/".startswith(f"{old}/") and new != old:
            raise InvalidPath(f"{source} cannot be moved into itself. Choose a destination outside it.")
        yield from storage.retrying(source, lambda: self._rename(old, new))

    def delete(self, path: str) -> Steps[None]:
        """Deletes a file or a folder, unless a file has changed since the reader read it.

        A folder of up to 1,000 files is deleted atomically.
        """
        key = self._root.key(path)
        yield from storage.retrying(path, lambda: self._delete(key))

    def clear(self) -> Steps[None]:
        """Deletes all files, whoever has changed them."""
        listed = yield from self._listing.below(self._root.prefix)
        yield from _blobs.delete_keys(entry.key for entry in listed)
        for entry in listed:
            self._reader.set(entry.key, None)

    def _rename(self, old: str, new: str) -> Steps[None]:
        source = self._root.path(old)
        if (yield from _steps.read(new)) or (yield from storage.is_folder(self._root, new)):
            raise FileError(f"{self._root.path(new)} already exists. Choose another destination, or delete it first.")
        yield from storage.check_folders(self._root, new)
        # The source is read last, because any edit between this read and the write costs another attempt.
        file = yield from storage.find(self._root, old)
        files = [file] if file else (yield from self._folder_files(old))
        targets = {file.key: self._root.checked(new + file.key.removeprefix(old)) for file in files}
        writes: list[Write] = []
        for file in files:
            writes += [storage.deletion(file.key, file.revision), storage.creation(targets[file.key], file.content)]
        if len(list(_blobs.batches(writes, limit=_blobs.MAX_REQUEST_BYTES))) > 1:
            raise _too_large(source)
        yield from storage.commit(source, writes)
        for key, target in targets.items():
            self._reader.set(target, self._reader.get(key))
            self._reader.set(key, None)

    def _folder_files(self, folder: str) -> Steps[list[File]]:
        """A content can be newer than its listed revision. The rename's condition then fails."""
        listed = yield from self._listing.below(folder)
        if len(listed) > _MAX_RENAMED_FILES:
            raise _too_large(self._root.path(folder))
        files: list[File] = []
        size = 0

        def collect(entry: Entry, content: Content) -> bool:
            nonlocal size
            size += len(content)
            if size > _MAX_RENAMED_BYTES:
                raise _too_large(self._root.path(folder))
            files.append(File(self._root.path(entry.key), entry.key, content, entry.revision, entry.timestamp))
            return True

        yield from self._listing.visit(listed, lambda _: True, collect)
        if not files:
            raise NotFound(self._root.path(folder))
        return files

    def _delete(self, key: str) -> Steps[None]:
        path = self._root.path(key)
        file = yield from storage.find(self._root, key)
        revisions = {entry.key: entry.revision for entry in (yield from self._listing.below(key))}
        if file:
            revisions[key] = file.revision
        if not revisions:
            raise NotFound(path)
        for each in revisions:
            if seen := self._reader.get(each):
                current = file if each == key else (yield from storage.find(self._root, each))
                if current and current.content != seen.content:
                    raise FileError(
                        f"{path} was not deleted, because {current.path} has changed since you read it. Read it "
                        "again, and then decide whether to delete it.")
        part_keys = yield from self._part_keys(list(revisions))
        for writes in _blobs.batches(storage.deletion(each, revision) for each, revision in revisions.items()):
            yield from storage.commit(path, writes)
            for write in writes:
                self._reader.set(write["state_key"], None)
        yield from _blobs.delete_keys(part_keys)

    def _part_keys(self, keys: list[str]) -> Steps[list[str]]:
        """The parts of these files. Only archives have parts, so no other file is downloaded."""
        found = []
        for key in keys:
            if self._is_archive(self._root.path(key)) and (reading := (yield from _steps.read(key))):
                found += parts.keys(self._root, reading.value)
        return found


def _too_large(path: str) -> FileError:
    return FileError(
        f"{path} was not renamed, because one rename can move at most {_MAX_RENAMED_FILES} files and "
        f"{_MAX_RENAMED_BYTES >> 20} MiB. Rename its files or subfolders separately.")
