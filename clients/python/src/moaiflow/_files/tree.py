"""Puts the parts of the file layer together."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from .editing import Editor
from .listing import Downloads, Listing
from .moving import Mover
from .paths import Root
from .reader import Reader, SeenFiles

if TYPE_CHECKING:
    from moaiflow import AsyncMember, Member

# The memory for the versions that a tree's readers have seen.
DEFAULT_READ_BYTES = 64 << 20
# The memory for the downloads of one member.
_DOWNLOAD_BYTES = 64 << 20

# A program creates a memory tool for each conversation, so the trees of one member share their downloads.
_downloads: weakref.WeakKeyDictionary[object, Downloads] = weakref.WeakKeyDictionary()


class Tree:
    """The files below one root, and what each reader has seen of them."""

    def __init__(
        self, member: Member | AsyncMember, root: Root, read_bytes: int,
        is_archive: Callable[[str], bool] = lambda path: False,
    ) -> None:
        if read_bytes <= 0:
            raise ValueError(f"read_bytes must be positive, not {read_bytes}")
        self.root = root
        self._is_archive = is_archive
        self.listing = Listing(root, _downloads.setdefault(member, Downloads(_DOWNLOAD_BYTES)))
        self.seen = SeenFiles(read_bytes)

    def editor(self, reader: Reader) -> Editor:
        return Editor(self.root, reader, self._is_archive)

    def mover(self, reader: Reader) -> Mover:
        return Mover(self.root, self.listing, reader, self._is_archive)
