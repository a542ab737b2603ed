"""Checks against an agent's messages which text its model has received, and which it has written."""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterator, Sequence
from typing import Any

from .._files.contents import Content
from .._files.line_endings import with_line_feeds
from .._files.reader import Read, Turn

# The header of a `read_file` result. The lines below it are the file's, up to where deepagents has cut them.
_HEADER = re.compile(r"^@@ lines (\d+)-.* @@\n", re.MULTILINE)


class ModelTurn(Turn):
    """The model's response at `index` in `messages`, whose tool calls are running."""

    def __init__(self, messages: Sequence[Any], index: int) -> None:
        self._messages = messages
        self._calls = messages[index].tool_calls
        super().__init__(self._identify(index))

    @staticmethod
    def current(messages: object) -> ModelTurn | None:
        """Returns None if no tool call awaits its result."""
        if not isinstance(messages, Sequence):
            return None
        answered = set()
        for index in reversed(range(len(messages))):
            message = messages[index]
            if _kind(message) == "ai":
                is_running = any(call["id"] not in answered for call in message.tool_calls)
                return ModelTurn(messages, index) if is_running else None
            answered.add(getattr(message, "tool_call_id", None))
        return None

    def follows(self, earlier: Hashable) -> bool:
        return self._index(earlier) is not None

    def received(self, earlier: Hashable, read: Read) -> Read | None:
        results = list(self._results(earlier))
        if read.shown is None or isinstance(read.content, bytes):
            # deepagents does not cut a binary or blank file.
            return read if results else None
        start = read.shown.start
        first_line = len(read.content[:start].splitlines()) + 1
        lines = read.content[start:read.shown.stop].splitlines(keepends=True)
        length = max((_received_length(lines, first_line, result) for result in results), default=0)
        return Read(read.content, range(start, start + length)) if length else None

    def has_written(self, words: Content) -> bool:
        """Whether the words are an argument of one of the turn's tool calls."""
        arguments = (value for call in self._calls for value in call["args"].values() if isinstance(value, str))
        return isinstance(words, str) and with_line_feeds(words) in map(with_line_feeds, arguments)

    def calls_write_file(self, text: str) -> bool:
        return any(call["name"] == "write_file" and call["args"].get("content") == text for call in self._calls)

    def _identify(self, index: int) -> Hashable:
        message = self._messages[index]
        # Some models use the same call IDs in every turn.
        return (message.id or index, tuple(call["id"] for call in message.tool_calls))

    def _index(self, turn: Hashable) -> int | None:
        responses = (index for index in reversed(range(len(self._messages))) if _kind(self._messages[index]) == "ai")
        return next((index for index in responses if self._identify(index) == turn), None)

    def _results(self, turn: Hashable) -> Iterator[str]:
        index = self._index(turn)
        for message in () if index is None else self._messages[index + 1:]:
            if _kind(message) == "ai":
                return
            if _kind(message) == "tool" and message.status != "error":
                yield message.text


def _kind(message: object) -> str | None:
    return "ai" if hasattr(message, "tool_calls") else getattr(message, "type", None)


def _received_length(lines: list[str], first_line: int, result: str) -> int:
    """The number of characters in those of `lines` that a tool's result shows completely."""
    window = with_line_feeds("".join(lines))
    header = _HEADER.search(result)
    if header and int(header[1]) == first_line and window.startswith(result[header.end():].rstrip("\n")):
        remaining = len(result) - header.end()
        length = 0
        for line in lines:
            remaining -= len(with_line_feeds(line))
            # The last line of a result has no line break.
            if remaining < -line.endswith(("\r", "\n")):
                break
            length += len(line)
        return length
    # A custom tool has a format of its own.
    is_custom = header is None or _HEADER.search(window)
    return sum(map(len, lines)) if is_custom and window.strip() and window.strip() in result else 0
