"""Lists files without their contents, and downloads a content only if it has changed."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator

from .._core.cache import Cache
from .._records import steps as _steps
from .._records.steps import Entry, Steps
from . import parts
from .contents import Content, as_bytes, decode
from .paths import Root

# The number of files in one download. Raising it saves requests, but each file can take 8 MiB of memory.
_DOWNLOAD_FILES = 50


class Downloads:
    """Caches files by key, revision and timestamp, so a current listing never leads to a stale content."""

    def __init__(self, capacity: int) -> None:
        self.contents: Cache[Content] = Cache(capacity * 3 // 4)
        # Sizes are small, so they outlast the contents.
        self.sizes: Cache[int] = Cache(capacity // 4)

    def add(self, entry: Entry, content: Content) -> None:
        version = Entry(entry.key, None, entry.revision, entry.timestamp)
        self.contents.put(version, content, sys.getsizeof(content))
        self.sizes.put(version, len(as_bytes(content)), 0)


class Listing:
    def __init__(self, root: Root, downloads: Downloads) -> None:
        self._root = root
        self._downloads = downloads

    def below(self, folder: str) -> Steps[list[Entry]]:
        """Lists the files at any depth below a folder's key, in byte order."""
        listed = yield from _steps.scan(f"{folder}/", values=False)
        return [entry for entry in listed.entries if self._root.has_path(entry.key)]

    def visit(
        self, listed: list[Entry], is_wanted: Callable[[Entry], bool], visitor: Callable[[Entry, Content], bool]
    ) -> Steps[None]:
        """Passes the wanted files of a listing to `visitor` in order, for as long as it returns True."""
        wanted = [index for index, entry in enumerate(listed) if is_wanted(entry)]
        for start in range(0, len(wanted), _DOWNLOAD_FILES):
            part = wanted[start:start + _DOWNLOAD_FILES]
            contents = {listed[index].key: self._downloads.contents.get(listed[index]) for index in part}
            for run in _runs([index for index in part if contents[listed[index].key] is None]):
                contents |= yield from self._download(listed, run)
            for entry in (listed[index] for index in part):
                content = contents[entry.key]
                if content is not None and not visitor(entry, content):
                    return

    def sizes(self, listed: list[Entry], is_wanted: Callable[[Entry], bool]) -> Steps[dict[str, int]]:
        """Returns the sizes in bytes by key. The hub does not list sizes, so each version is downloaded once."""
        cached = self._downloads.sizes
        sizes = {entry.key: size for entry in filter(is_wanted, listed) if (size := cached.get(entry)) is not None}

        def measure(entry: Entry, content: Content) -> bool:
            sizes[entry.key] = len(as_bytes(content))
            return True

        yield from self.visit(listed, lambda entry: entry.key not in sizes and is_wanted(entry), measure)
        return sizes

    def _download(self, listed: list[Entry], run: range) -> Steps[dict[str, Content]]:
        """Downloads neighbouring files together. It omits those that were deleted meanwhile or are not files."""
        if len(run) == 1 or run.start == 0:
            # A listing can only start after a key, so the first file of all is read by itself.
            reading = yield from _steps.read(listed[run.start].key)
            entries = [Entry(reading.key, reading.value, reading.revision, reading.timestamp)] if reading else []
            run = run[1:]
        else:
            entries = []
        if run:
            after = listed[run.start - 1].key
            entries += (yield from _steps.scan(f"{self._root.prefix}/", after, listed[run[-1]].key, len(run))).entries
        contents = {}
        for entry in entries:
            loaded = yield from parts.load(parts.keys(self._root, entry.value))
            if (content := parts.joined(loaded) if loaded else decode(entry.value)) is not None:
                contents[entry.key] = content
                self._downloads.add(entry, content)
        return contents


def _runs(indexes: list[int]) -> Iterator[range]:
    """Groups consecutive numbers."""
    start = 0
    for end in range(1, len(indexes) + 1):
        if end == len(indexes) or indexes[end] != indexes[end - 1] + 1:
            yield range(indexes[start], indexes[end - 1] + 1)
            start = end
