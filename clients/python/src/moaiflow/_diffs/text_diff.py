"""Finds the steps between two texts (docs/internals/CopyProtocol.md, "Comparing texts")."""

from __future__ import annotations

import itertools
import re
import string
from collections.abc import Iterator
from dataclasses import dataclass, replace

from .._core.models import JSON
from .sequence_diff import _gaps_between, _IndexPair, _longest_ascending, _MyersSearch, _unique_pairs
from .text_steps import _text_step, _utf8_length
from .words import _word_end, _word_start

_MAX_TEXT_STEPS = 1000
_WORD_CHARACTERS = string.ascii_letters + string.digits
_TEXT_TOKEN = re.compile("[A-Za-z0-9]+|.", re.DOTALL)
_TEXT_LINE = re.compile(".*\n|.+")


@dataclass(slots=True)
class _Splice:
    # In code points of the old text.
    start: int
    old: str
    new: str
    is_of_tokens: bool = False

    @property
    def end(self) -> int:
        return self.start + len(self.old)

    def without(self, head: int, tail: int) -> _Splice:
        return _Splice(self.start + head, self.old[head:len(self.old) - tail], self.new[head:len(self.new) - tail])


def _text_differences(path: str, old: str, new: str, *, is_typed: bool) -> list[dict[str, JSON]]:
    """The texts must differ. The steps ascend, and each applies after the earlier ones."""
    if new.startswith(old) or old.startswith(new):
        start = min(len(old), len(new))
        return [_text_step(path, old, start, len(old), new[start:])]
    rest = _without_equal_lines(_Splice(0, old, new))
    splices = list(itertools.islice(_line_splices(rest), _MAX_TEXT_STEPS + 1))
    if len(splices) > _MAX_TEXT_STEPS:
        splices = [rest]
    steps = []
    end = 0
    offset = 0
    for splice in _with_whole_words(old, splices) if is_typed else splices:
        offset += _utf8_length(old[end:splice.start])
        steps.append({"path": path, "at": offset, "old": splice.old, "new": splice.new})
        offset += _utf8_length(splice.new)
        end = splice.end
    return steps


def _enclosing_step(path: str, old: str, new: str) -> dict[str, JSON]:
    """One step from the first difference to the last. It is fast to find, but too coarse to merge."""
    splice = _without_equal_characters(_Splice(0, old, new))
    return _text_step(path, old, splice.start, splice.end, splice.new)


def _line_splices(rest: _Splice) -> Iterator[_Splice]:
    old = _TEXT_LINE.findall(rest.old)
    new = _TEXT_LINE.findall(rest.new)
    unique = [pair for pair in _unique_pairs(old, new) if old[pair[0]].strip(string.whitespace)]
    unchanged = _longest_ascending(unique)
    moved = {old[index] for index, _ in set(unique).difference(unchanged)}
    search = _MyersSearch()
    for gap in map(_without_equal_lines, _splices_between(unchanged, rest.start, old, new)):
        if gap.old and gap.new and moved.isdisjoint(_TEXT_LINE.findall(gap.old)):
            for splice in _token_splices(_without_equal_tokens(gap), search):
                yield replace(_without_equal_characters(splice), is_of_tokens=True)
        else:
            yield gap


def _token_splices(rest: _Splice, search: _MyersSearch) -> Iterator[_Splice]:
    old = _TEXT_TOKEN.findall(rest.old)
    new = _TEXT_TOKEN.findall(rest.new)
    unchanged = _longest_ascending(_unique_pairs(old, new))
    for gap in map(_without_equal_tokens, _splices_between(unchanged, rest.start, old, new)):
        if gap.old and gap.new:
            removed = _TEXT_TOKEN.findall(gap.old)
            added = _TEXT_TOKEN.findall(gap.new)
            yield from _splices_between(search.common_pairs(removed, added), gap.start, removed, added)
        else:
            yield gap


def _splices_between(unchanged: list[_IndexPair], start: int, old: list[str], new: list[str]) -> Iterator[_Splice]:
    counted = 0
    for old_start, old_end, new_start, new_end in _gaps_between(unchanged, len(old), len(new)):
        removed = old[old_start:old_end]
        added = new[new_start:new_end]
        if removed != added:
            start += sum(map(len, old[counted:old_start]))
            counted = old_start
            yield _Splice(start, "".join(removed), "".join(added))


def _with_whole_words(text: str, splices: list[_Splice]) -> Iterator[_Splice]:
    """Widens replacements, so that the changes of 30 to 60 and to 35 collide. Each stops at its neighbours."""
    end = 0
    for splice, limit in zip(splices, [*(each.start for each in splices[1:]), len(text)], strict=True):
        if splice.is_of_tokens and splice.old and splice.new:
            head = text[_word_start(text, splice.start, end):splice.start]
            tail = text[splice.end:_word_end(text, splice.end, limit)]
            splice = _Splice(splice.start - len(head), head + splice.old + tail, head + splice.new + tail)
        end = splice.end
        yield splice


# Equal ends


def _without_equal_lines(splice: _Splice) -> _Splice:
    rest = splice.without(splice.old.rfind("\n", 0, _equal_start(splice.old, splice.new)) + 1, 0)
    tail = _equal_end(rest.old, rest.new)
    if any(tail < len(side) and side[-tail - 1] != "\n" for side in (rest.old, rest.new)):
        tail = len(rest.old[len(rest.old) - tail:].partition("\n")[2])
    return rest.without(0, tail)


def _without_equal_tokens(splice: _Splice) -> _Splice:
    head = _equal_start(splice.old, splice.new)
    if any(head < len(side) and side[head] in _WORD_CHARACTERS for side in (splice.old, splice.new)):
        head -= len(_last_word(splice.old[:head]))
    rest = splice.without(head, 0)
    tail = _equal_end(rest.old, rest.new)
    if any(tail < len(side) and side[-tail - 1] in _WORD_CHARACTERS for side in (rest.old, rest.new)):
        tail -= len(_first_word(rest.old[len(rest.old) - tail:]))
    return rest.without(0, tail)


def _without_equal_characters(splice: _Splice) -> _Splice:
    rest = splice.without(_equal_start(splice.old, splice.new), 0)
    return rest.without(0, _equal_end(rest.old, rest.new))


def _first_word(text: str) -> str:
    return text[:len(text) - len(text.lstrip(_WORD_CHARACTERS))]


def _last_word(text: str) -> str:
    return text[len(text.rstrip(_WORD_CHARACTERS)):]


def _equal_start(first: str, second: str) -> int:
    """It bisects, because comparing slices is much faster than a loop over characters."""
    equal = 0
    most = min(len(first), len(second))
    while equal < most:
        middle = (equal + most + 1) // 2
        if first.startswith(second[equal:middle], equal):
            equal = middle
        else:
            most = middle - 1
    return equal


def _equal_end(first: str, second: str) -> int:
    equal = 0
    most = min(len(first), len(second))
    while equal < most:
        middle = (equal + most + 1) // 2
        if first.startswith(second[len(second) - middle:len(second) - equal], len(first) - middle):
            equal = middle
        else:
            most = middle - 1
    return equal
