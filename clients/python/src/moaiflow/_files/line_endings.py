"""Models read and write LF. In a file with CRLF, their text would match nothing, or would change every line."""

from __future__ import annotations

import bisect
import re
from collections.abc import Iterator

from .contents import Content

_LINE_END = re.compile(r"\r\n|\r|\n")


def uses_crlf(text: str) -> bool:
    return 0 < text.count("\r\n") == text.count("\n")


def with_line_feeds(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def with_line_endings_of(file: Content | None, text: str) -> str:
    """Converts LF to CRLF if all of the file's lines end that way. A text that has a CR stays as it is."""
    return text.replace("\n", "\r\n") if isinstance(file, str) and uses_crlf(file) and "\r" not in text else text


def searched_text(file: str, old: str) -> str:
    """The text in which to look for `old`. Line endings count only if the caller has spelled them out."""
    return file if "\r" in old else with_line_feeds(file)


def replacement_for(file: str, old: str, new: str) -> tuple[str, str]:
    """Returns the exact replacement in the file that changes each occurrence of `old` in its `searched_text`."""
    if "\r" in old or "\r" not in file:
        return old, new
    spans = list(_spans(file, old))
    changes = [(file[span], _with_endings_at(file, span, new)) for span in spans]
    if len(set(changes)) == 1:
        return changes[0]
    # The occurrences differ in their line endings, so one replacement covers them all.
    parts = []
    position = spans[0].start
    for span, (_, text) in zip(spans, changes, strict=True):
        parts += [file[position:span.start], text]
        position = span.stop
    return file[spans[0].start:position], "".join(parts)


def _spans(file: str, old: str) -> Iterator[slice]:
    text = with_line_feeds(file)
    # The positions in `text` of the line feeds that stand for two characters.
    pairs = [match.start() - index for index, match in enumerate(re.finditer("\r\n", file))]
    start = text.find(old)
    while start >= 0:
        stop = start + len(old)
        yield slice(start + bisect.bisect_left(pairs, start), stop + bisect.bisect_left(pairs, stop))
        start = text.find(old, stop)


def _with_endings_at(file: str, span: slice, new: str) -> str:
    """Each line gets the ending of the line that it replaces. An added line ends like the line at that place."""
    if "\r" in new:
        return new
    *old_lines, _ = _LINE_END.split(file[span])
    *lines, rest = new.split("\n")
    endings = _LINE_END.findall(file[span])
    following = _LINE_END.search(file, span.start)
    is_crlf = following[0] == "\r\n" if following else uses_crlf(file)
    # The lines that both texts end with keep their endings, also if lines are added or removed before them.
    kept = 0
    while kept < min(len(lines), len(old_lines)) and lines[-1 - kept] == old_lines[-1 - kept]:
        kept += 1
    leading = endings[:min(len(lines), len(endings)) - kept]
    added = ["\r\n" if is_crlf else "\n"] * (len(lines) - len(leading) - kept)
    chosen = [*leading, *added, *endings[len(endings) - kept:]]
    # A CR before an empty line's LF would read as one line ending.
    return "".join(
        line + ("\r\n" if not line and ending == "\n" and previous == "\r" else ending)
        for line, ending, previous in zip(lines, chosen, ["", *chosen], strict=False)) + rest
