"""Builds and applies text steps, whose offsets count bytes of UTF-8 (docs/internals/CopyProtocol.md, "Patches")."""

from __future__ import annotations

from .._core.models import JSON

# The shortest string without a line break that gets text steps.
_MIN_TEXT_BYTES = 64


def _utf8_length(text: str) -> int:
    return len(text) if text.isascii() else len(text.encode())


def _is_long_or_multiline(text: str) -> bool:
    return len(text) >= _MIN_TEXT_BYTES or "\n" in text or _utf8_length(text) >= _MIN_TEXT_BYTES


def _text_step(path: str, text: str, start: int, end: int, new: str) -> dict[str, JSON]:
    """The step that replaces `text[start:end]`."""
    return {"path": path, "at": start if text.isascii() else len(text[:start].encode()), "old": text[start:end],
            "new": new}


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
