"""Escapes the characters with which another agent's text could control a terminal or forge a line of a log."""

from __future__ import annotations

import contextlib
import logging
import re

# Control characters, line separators, bidirectional controls, and surrogates, which a stream can write as raw bytes.
_UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
_SHORT_ESCAPES = {"\n": r"\n", "\r": r"\r", "\t": r"\t"}


def _printable(text: str) -> str:
    """Returns one line, with escapes as in JSON."""
    return _UNPRINTABLE.sub(lambda match: _SHORT_ESCAPES.get(match[0], f"\\u{ord(match[0]):04x}"), text)


class _PrintableLines(str):
    """A log message whose line breaks are the client's own, so the logger's filter keeps them."""

    __slots__ = ()


def _printable_lines(*lines: str) -> _PrintableLines:
    return _PrintableLines("\n".join(map(_printable, lines)))


def _printable_cause(error: Exception) -> Exception | None:
    """The error to raise from. A traceback prints a cause unchanged, so one with such characters is left out."""
    return None if _UNPRINTABLE.search(str(error).replace("\n", "")) else error


class _PrintableError(Exception):
    """An error whose message is safe to print. Its attributes keep the original text."""

    def __str__(self) -> str:
        return _printable(self._message())

    def _message(self) -> str:
        return super().__str__()


def _escape_record(record: logging.LogRecord) -> bool:
    """A logger's filter that makes each message and traceback safe to print."""
    # If the message cannot be formatted, the handler reports that.
    with contextlib.suppress(Exception):
        message = record.getMessage()
        if _UNPRINTABLE.search(message) and not isinstance(record.msg, _PrintableLines):
            record.msg, record.args = _printable(message), ()
    if record.exc_info:
        lines = logging.Formatter().formatException(record.exc_info).split("\n")
        if any(map(_UNPRINTABLE.search, lines)):
            # Some handlers ignore `exc_text` and format the exception again.
            record.exc_text, record.exc_info = "\n".join(map(_printable, lines)), None
    return True
