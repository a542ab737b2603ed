"""Reads and changes the contents of files for one reader."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal

from moaiflow import DocumentWrite, Edit, MergeConflict

from .._records.steps import Steps
from . import storage
from .contents import Content, File, check_storable, encode
from .errors import FileError, IsFolder, conflict_error
from .guesses import Guesses
from .line_endings import uses_crlf, with_line_endings_of
from .paths import Root
from .reader import Read, Reader
from .seen import Seen


@dataclass(frozen=True)
class Replacement:
    key: str
    # The text after the change. It is the reader's own version if the change fits that, and otherwise the stored one.
    text: str
    # The position of the first change in `text`.
    start: int


class Editor:
    """One agent's access to the files. Its writes never replace text that it has not seen.

    The hub does not keep a conflicting write, because the model makes its change again. A person who settled the kept
    write would apply that change twice.
    """

    def __init__(self, root: Root, reader: Reader, is_archive: Callable[[str], bool]) -> None:
        """`is_archive` selects the paths whose files can have any size."""
        self._root = root
        self._reader = reader
        self._is_archive = is_archive

    def fetch(self, path: str) -> Steps[File]:
        """Returns a file. It counts as read only once you call `show`."""
        key = self._root.key(path)
        try:
            return (yield from storage.require(self._root, key))
        except FileError:
            self._reader.set(key, None)
            raise

    def show(self, file: File, shown: range | None = None) -> None:
        """Records that a result for the reader has a file, or a range of its characters."""
        self._reader.show(file.key, Read(file.content, shown))

    def show_change(self, change: Replacement, shown: range) -> None:
        self._reader.show(change.key, Read(change.text, shown))

    def known(self, path: str) -> Content | None:
        """Returns the reader's version of a file."""
        seen = self._reader.get(self._root.key(path))
        return seen.content if seen else None

    def write(self, path: str, content: Content) -> Steps[Guesses]:
        """Creates a file, or merges the changes from the reader's version into it."""
        key = self._root.key(path)
        if not self._is_archive(path):
            check_storable(path, content)
        seen = self._reader.get(key)
        guesses = Guesses()
        if seen is None or seen.gaps:
            yield from storage.retrying(path, lambda: self._create(path, key, content, seen))
        elif not (self._is_archive(path) and (yield from self._overwrite_unchanged(key, seen.content, content))):
            guesses = yield from self._merge(path, key, seen.content, content, "standard")
        self._reader.set(key, Seen(content), content)
        return guesses

    def add(self, path: str, content: Content) -> Steps[bool]:
        """Creates a file that the reader has not seen. Returns False if the path has other content."""
        key = self._root.key(path)
        existing = yield from storage.retrying(path, lambda: self._find_or_create(path, key, content))
        return existing is None or existing.content == content

    def replace(self, path: str, choose: Callable[[str], tuple[str, str]]) -> Steps[Replacement]:
        """Replaces every occurrence of a text in the current file, atomically.

        `choose` gets the file's text, and returns the old and the new text or raises `FileError`. It runs again if the
        file changes meanwhile.
        """
        is_first_attempt = True

        def attempt() -> Steps[Replacement]:
            nonlocal is_first_attempt
            file = yield from self.fetch(path)
            old, new = choose(file.text)
            count = file.text.count(old)
            changed = file.text.replace(old, new)
            # The hub's replacement succeeds whatever else has changed, but it needs a text that occurs once.
            edit = Edit.replace_text("", old, new) if count == 1 and is_first_attempt else None
            is_first_attempt = False
            yield from self._change(file, changed, edit)
            before, after = self._reader.update(
                file.key, lambda seen: seen.replacing(old, new, count) if seen else None, new)
            if before and after and isinstance(before.content, str) and isinstance(after.content, str):
                return Replacement(file.key, after.content, before.content.index(old))
            return Replacement(file.key, changed, file.text.index(old))

        return (yield from storage.retrying(path, attempt))

    def insert(self, path: str, line: int, text: str) -> Steps[Guesses]:
        """Inserts lines after line number `line` of the reader's version. Line 0 is the start of the file."""
        key = self._root.key(path)
        seen = self._reader.get(key)
        if seen is None or not isinstance(seen.content, str):
            yield from storage.retrying(path, lambda: self._insert_unread(path, line, text))
            return Guesses()
        position, addition = _insertion(path, seen.content, line, text)
        if position > 0 and not seen.has_shown(position - 1):
            raise _unread_line(path, line)
        changed = seen.splicing(seen.content, position, position, addition)
        check_storable(path, changed.content)
        # Otherwise the hub would store two agents' equal lines once, and report success to both.
        guesses = yield from self._merge(path, key, seen.content, changed.content, "refuse")
        self._reader.update(key, lambda latest: changed if latest == seen else None, text)
        return guesses

    def _insert_unread(self, path: str, line: int, text: str) -> Steps[None]:
        file = yield from self.fetch(path)
        _, addition = _insertion(path, file.text, line, text)
        if line > 0:
            raise _unread_line(path, line)
        yield from self._change(file, addition + file.text)

    def _change(self, file: File, changed: str, edit: dict[str, str] | None = None) -> Steps[None]:
        """Without an edit that leads to `changed`, the file must still be at its revision."""
        if file.parts or self._is_archive(file.path):
            yield from storage.overwrite(self._root, file.key, changed, file)
            return
        check_storable(file.path, changed)
        if edit:
            write = DocumentWrite.edit(file.key, edit, keep=False)
        else:
            write = DocumentWrite.merge(file.key, changed, base_value=file.text, if_revision=file.revision, keep=False)
        try:
            yield from storage.commit_document(file.path, dict(write))
        except MergeConflict as error:
            raise storage.Outdated from error

    def _overwrite_unchanged(self, key: str, base: Content, content: Content) -> Steps[bool]:
        """The hub cannot merge a file that is stored in parts. Returns False if the write needs a merge."""
        file = yield from storage.find(self._root, key)
        if file is None or file.content != base:
            return False
        try:
            yield from storage.overwrite(self._root, key, content, file)
        except storage.Outdated:
            return False
        return True

    def _find_or_create(self, path: str, key: str, content: Content) -> Steps[File | None]:
        """Returns None if it has created the file."""
        if existing := (yield from storage.find(self._root, key)):
            return existing
        if (yield from storage.is_folder(self._root, key)):
            raise IsFolder(path)
        yield from storage.check_folders(self._root, key)
        if self._is_archive(path):
            yield from storage.overwrite(self._root, key, content, None)
        else:
            yield from storage.commit_document(path, storage.creation(key, content))
        return None

    def _create(self, path: str, key: str, content: Content, seen: Seen | None) -> Steps[None]:
        existing = yield from self._find_or_create(path, key, content)
        if existing is not None and existing.content != content:
            if seen and isinstance(seen.content, str):
                line = seen.content.count("\n", 0, seen.gaps[0].start) + 1
                raise FileError(
                    f"{path} was not changed, because you have read only part of it. Read the rest, starting at line "
                    f"{line}, and then write it again. To change one part, replace only that text.")
            raise FileError(
                f"{path} already exists, and you have not read its current contents, so it was not changed. Read it, "
                "wait for the result, and then write it again with everything that should stay.")

    def _merge(
        self, path: str, key: str, base: Content, content: Content, same_change: Literal["standard", "refuse"]
    ) -> Steps[Guesses]:
        # The base is sent as a value. It then needs no history, and it can include the reader's own replacements.
        write = DocumentWrite.merge(
            key, encode(content), base_value=encode(base), same_change=same_change, type="register", keep=False)
        try:
            if (guesses := (yield from storage.commit_document(path, dict(write)))) is not None:
                return guesses
        except MergeConflict as error:
            if (yield from storage.find(self._root, key)) is not None:
                raise conflict_error(path, error) from error
        self._reader.set(key, None)
        raise FileError(
            f"{path} was deleted or renamed after you read it, so nothing was written. List its folder to find it, or "
            "write the whole file again to create it.")


def _insertion(path: str, content: str, line: int, text: str) -> tuple[int, str]:
    """Returns where to insert, and the text as whole lines."""
    lines = content.removesuffix("\n").split("\n") if content else []
    if not 0 <= line <= len(lines):
        raise FileError(f"{path} has no line {line}. Give a line number from 0 to {len(lines)}, or read it again.")
    ending = "\r\n" if uses_crlf(content) else "\n"
    addition = with_line_endings_of(content, text)
    if not addition.endswith("\n"):
        addition += ending
    position = sum(len(each) + 1 for each in lines[:line])
    return (position, addition) if position <= len(content) else (len(content), ending + addition)


def _unread_line(path: str, line: int) -> FileError:
    return FileError(
        f"{path} was not changed, because you have not read line {line}, and other agents can move lines. Read the "
        "file, wait for the result, and then insert again.")
