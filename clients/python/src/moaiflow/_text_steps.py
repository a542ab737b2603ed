"""Finds and applies text steps, whose offsets count bytes of UTF-8 (docs/internals/CopyProtocol.md, "Patches")."""

from __future__ import annotations

import string

from ._models import JSON

# The shortest string without a line break that gets text steps.
_MIN_TEXT_BYTES = 64
_WORD_CHARACTERS = string.ascii_letters + string.digits


def _utf8_length(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode())


def _is_long_or_multiline(text: str) -> bool:
    return len(text) >= _MIN_TEXT_BYTES or "\n" in text or _utf8_length(text) >= _MIN_TEXT_BYTES


def _text_step(path: str, text: str, start: int, end: int, new: str) -> dict[str, JSON]:
    """The step that replaces `text[start:end]`."""
    return {"path": path, "at": start if text.isascii() else len(text[:start].encode()), "old": text[start:end],
            "new": new}


def _text_difference(path: str, old: str, new: str, *, is_typed: bool) -> dict[str, JSON]:
    if new.startswith(old):
        return _text_step(path, old, len(old), len(old), new[len(old):])
    start = _equal_start(old, new)
    end = _equal_end(old, new, min(len(old), len(new)) - start)
    if is_typed and start + end < min(len(old), len(new)):
        # A replacement takes whole words, so that the changes of 30 to 60 and to 35 collide.
        start = len(old[:start].rstrip(_WORD_CHARACTERS))
        end = len(old[len(old) - end:].lstrip(_WORD_CHARACTERS))
    return _text_step(path, old, start, len(old) - end, new[start:len(new) - end])


def _equal_start(first: str, second: str) -> int:
    """It bisects, because comparing slices is much faster than a loop over characters."""
    equal, most = 0, min(len(first), len(second))
    while equal < most:
        middle = (equal + most + 1) // 2
        if first.startswith(second[equal:middle], equal):
            equal = middle
        else:
            most = middle - 1
    return equal


def _equal_end(first: str, second: str, most: int) -> int:
    equal = 0
    while equal < most:
        middle = (equal + most + 1) // 2
        if first.startswith(second[len(second) - middle:len(second) - equal], len(first) - middle):
            equal = middle
        else:
            most = middle - 1
    return equal


def _splice_text(text: bytearray, step: dict[str, JSON]) -> bool:
    """Applies the step in place, and returns whether it fits."""
    start = step["at"]
    old = step["old"].encode()
    if not 0 <= start <= len(text) or not text.startswith(old, start):
        return False
    # Only the later bytes of a code point start with the bits 10.
    if start < len(text) and text[start] & 0xC0 == 0x80:
        return False
    text[start:start + len(old)] = step["new"].encode()
    return True


def _line_step(text: bytearray, step: dict[str, JSON]) -> dict[str, JSON]:
    """The form in which programs see a step that fits `text`: it replaces whole lines, or the whole text."""
    start = step["at"]
    end = start + _utf8_length(step["old"])
    line_start = text.rfind(b"\n", 0, start) + 1
    head = text[line_start:start].decode()
    old, new = head + step["old"], head + step["new"]
    is_one_line = b"\n" not in text and "\n" not in step["new"]
    if is_one_line or any(lines and not lines.endswith("\n") for lines in (old, new)):
        tail = text[end:text.find(b"\n", end) + 1 or len(text)].decode()
        old, new = old + tail, new + tail
    if is_one_line:
        return {"path": step["path"], "old": old, "new": new}
    return {"path": step["path"], "line": text.count(b"\n", 0, line_start) + 1, "old": old, "new": new}
