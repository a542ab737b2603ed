"""The memory tool's commands, for one turn of a conversation."""

from __future__ import annotations

import itertools
import re
import sys
from typing import TypeVar

from anthropic.lib.tools import ToolError

from .._files.errors import FileError, IsFolder
from .._files.line_endings import replacement_for, searched_text, with_line_endings_of
from .._files.reader import Reader, Turn
from .._files.tree import Tree
from .._records.steps import Steps
from . import _views

T = TypeVar("T")

MOUNT = "/memories"
# The lines that the response to a replacement shows before and after the change.
_CONTEXT_LINES = 2
_LISTED_OCCURRENCES = 20


class Commands:
    """The SDK does not validate a model's input, so each command checks its own arguments."""

    def __init__(self, tree: Tree, turn: Turn | None) -> None:
        reader = Reader(tree.seen, turn=turn)
        self._tree = tree
        self._editor = tree.editor(reader)
        self._mover = tree.mover(reader)

    def view(self, command: object) -> Steps[str]:
        path = _argument(command, "path", str)
        try:
            file = yield from self._editor.fetch(path)
        except IsFolder:
            return (yield from _views.folder(self._tree, self._tree.root.key(path)))
        body, shown = _views.numbered(file.text, _view_range(command, file.text.count("\n") + 1))
        self._editor.show(file, shown)
        return f"The contents of {path}, with line numbers:\n{body}"

    def create(self, command: object) -> Steps[str]:
        path = _argument(command, "path", str)
        text = _argument(command, "file_text", str)
        guesses = yield from self._editor.write(path, with_line_endings_of(self._editor.known(path), text))
        return f"Saved {path}.{guesses.notice}"

    def str_replace(self, command: object) -> Steps[str]:
        path = _argument(command, "path", str)
        old = _argument(command, "old_str", str)
        new = "" if getattr(command, "new_str", None) is None else _argument(command, "new_str", str)

        def choose(text: str) -> tuple[str, str]:
            _check_unique(path, searched_text(text, old), old)
            return replacement_for(text, old, new)

        change = yield from self._editor.replace(path, choose)
        # The snippet's line numbers are those of the model's own version, which a later insertion refers to.
        first = change.text.count("\n", 0, change.start)
        lines = range(max(0, first - _CONTEXT_LINES), first + _CONTEXT_LINES + 1)
        body, shown = _views.numbered(change.text, lines)
        self._editor.show_change(change, shown)
        return f"Edited {path}. The lines around your change are:\n{body}"

    def insert(self, command: object) -> Steps[str]:
        path = _argument(command, "path", str)
        line = _argument(command, "insert_line", int)
        guesses = yield from self._editor.insert(path, line, _argument(command, "insert_text", str))
        return f"Inserted the text into {path}.{guesses.notice}"

    def delete(self, command: object) -> Steps[str]:
        path = _argument(command, "path", str)
        if self._tree.root.key(path) == self._tree.root.prefix:
            raise FileError(f"{MOUNT} itself cannot be deleted. Delete its files or folders.")
        yield from self._mover.delete(path)
        return f"Deleted {path}."

    def rename(self, command: object) -> Steps[str]:
        source = _argument(command, "old_path", str)
        destination = _argument(command, "new_path", str)
        yield from self._mover.rename(source, destination)
        return f"Renamed {source} to {destination}."

    def clear(self) -> Steps[str]:
        yield from self._mover.clear()
        return f"Deleted all files in {MOUNT}."


def with_tool_errors(steps: Steps[str]) -> Steps[str]:
    """The SDK's tool runner sends a `ToolError` to the model, and continues."""
    try:
        return (yield from steps)
    except FileError as error:
        raise ToolError(str(error)) from error


def _argument(command: object, name: str, kind: type[T]) -> T:
    value = getattr(command, name, None)
    if not isinstance(value, kind) or isinstance(value, bool):
        raise FileError(f"This command needs `{name}`, as {'an integer' if kind is int else 'a string'}.")
    return value


def _view_range(command: object, line_count: int) -> range:
    """Returns the indexes of the requested lines."""
    match getattr(command, "view_range", None):
        case None | []:
            return range(sys.maxsize)
        case [int(first), int(last)] if max(first, 1) <= (line_count if last == -1 else min(last, line_count)):
            return range(max(first, 1) - 1, line_count if last == -1 else last)
    raise FileError(
        f"`view_range` must be [first, last], with line numbers from 1 to {line_count}. Use -1 for the last line.")


def _check_unique(path: str, text: str, old: str) -> None:
    if not old:
        raise FileError("`old_str` is empty. Give the exact text to replace, or use `insert`.")
    count = text.count(old)
    if count == 0:
        raise FileError(
            f"{path} was not changed, because it does not contain `old_str`. Other agents can change this file. View "
            "it again, and copy the text exactly.")
    if count > 1:
        matches = itertools.islice(re.finditer(re.escape(old), text), _LISTED_OCCURRENCES)
        lines = ", ".join(str(text.count("\n", 0, match.start()) + 1) for match in matches)
        raise FileError(
            f"{path} was not changed, because `old_str` occurs {count} times, in lines {lines}"
            f"{' and later' if count > _LISTED_OCCURRENCES else ''}. Add surrounding text to make it unique.")
