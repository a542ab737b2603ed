"""Formats files and folders in the layout that Claude expects: a number or a size, a tab, and the line or the path."""

from __future__ import annotations

from .._files.tree import Tree
from .._records.steps import Entry, Steps

_FOLDER_DEPTH = 2


def numbered(text: str, lines: range) -> tuple[str, range]:
    """Returns the lines with these indexes, and the range of characters that they cover."""
    parts = text.split("\n")
    chosen = parts[lines.start:lines.stop]
    start = sum(len(line) + 1 for line in parts[:lines.start])
    shown = range(start, start + sum(len(line) + 1 for line in chosen))
    return "\n".join(f"{number:6}\t{line}" for number, line in enumerate(chosen, lines.start + 1)), shown


def folder(tree: Tree, key: str) -> Steps[str]:
    """A folder's size is that of the files that are listed below it."""
    def names(entry: Entry) -> list[str]:
        return entry.key.removeprefix(f"{key}/").split("/")

    def is_listed(entry: Entry) -> bool:
        return len(names(entry)) <= _FOLDER_DEPTH and not any(name.startswith(".") for name in names(entry))

    listed = yield from tree.listing.below(key)
    sizes = yield from tree.listing.sizes(listed, is_listed)
    path = tree.root.path(key)
    rows = {path: sum(sizes.values())}
    for entry in listed:
        parts = names(entry)
        for depth, name in enumerate(parts[:_FOLDER_DEPTH], 1):
            if name.startswith("."):
                break
            row = "/".join([path, *parts[:depth]]) + ("/" if depth < len(parts) else "")
            rows[row] = rows.get(row, 0) + sizes.get(entry.key, 0)
    heading = f"Files and folders in {path}, up to {_FOLDER_DEPTH} levels deep and without hidden items:"
    return "\n".join([heading, *(f"{_size(size)}\t{row}" for row, size in rows.items())])


def _size(size: int) -> str:
    unit, scale = ("M", 1 << 20) if size >= 1 << 20 else ("K", 1 << 10) if size >= 1 << 10 else ("B", 1)
    return f"{size / scale:.1f}".removesuffix(".0") + unit
