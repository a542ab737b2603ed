"""Finds the ranges in which two lists of lines or tokens differ."""

from __future__ import annotations

import bisect
import collections
from collections.abc import Iterable, Iterator

# The start and the end in the old sequence, and those in the new one.
_Gap = tuple[int, int, int, int]
# The indexes of one item in the old sequence and in the new one.
_IndexPair = tuple[int, int]

# The comparisons that the searches in one text may make, which take about 0.1 s. Fewer give a rewrite coarser steps.
_SEARCH_BUDGET = 400_000


def _unique_pairs(old: list[str], new: list[str]) -> list[_IndexPair]:
    """The items that occur once on each side, in their old order."""
    old_counts = collections.Counter(old)
    new_counts = collections.Counter(new)
    places = {item: index for index, item in enumerate(new) if new_counts[item] == 1}
    return [(index, places[item]) for index, item in enumerate(old) if item in places and old_counts[item] == 1]


def _longest_ascending(pairs: list[_IndexPair]) -> list[_IndexPair]:
    """The longest selection whose new indexes ascend too, found by patience sorting."""
    tops: list[int] = []
    piles = []
    for _, index in pairs:
        pile = bisect.bisect(tops, index)
        tops[pile:pile + 1] = [index]
        piles.append(pile)
    selected: list[_IndexPair] = []
    for pair, pile in zip(reversed(pairs), reversed(piles), strict=True):
        if pile == len(tops) - len(selected) - 1:
            selected.append(pair)
    return selected[::-1]


def _gaps_between(pairs: Iterable[_IndexPair], old_length: int, new_length: int) -> Iterator[_Gap]:
    old_start = 0
    new_start = 0
    for old_end, new_end in [*pairs, (old_length, new_length)]:
        if old_start < old_end or new_start < new_end:
            yield old_start, old_end, new_start, new_end
        old_start = old_end + 1
        new_start = new_end + 1


class _MyersSearch:
    """Myers' greedy search for a shortest edit script. All calls share one budget."""

    def __init__(self) -> None:
        self._budget = _SEARCH_BUDGET

    def common_pairs(self, old: list[str], new: list[str]) -> list[_IndexPair]:
        """Returns no pairs if the budget runs out."""
        # One rewritten passage must leave some of the budget for the small changes after it.
        reserve = self._budget // 2
        self._budget += len(old)
        # For each number of edits, the furthest old index on each diagonal.
        rows = [{1: 0}]
        while self._budget > reserve:
            row = {}
            for diagonal in range(1 - len(rows), len(rows), 2):
                _, start = _diagonal_entry(rows[-1], diagonal)
                limit = min(len(old), len(new) + diagonal)
                end = start
                while end < limit and old[end] == new[end - diagonal]:
                    end += 1
                row[diagonal] = end
                self._budget -= 1 + end - start
                if end == len(old) and end - diagonal == len(new):
                    return _traced_pairs(rows, diagonal, end)
                if self._budget <= reserve:
                    break
            rows.append(row)
        return []


def _diagonal_entry(row: dict[int, int], diagonal: int) -> tuple[int, int]:
    """The neighbouring diagonal from which one more edit gets furthest, and the old index after that edit."""
    by_removal = row.get(diagonal - 1, -2) + 1
    by_insertion = row.get(diagonal + 1, -1)
    return (diagonal - 1, by_removal) if by_removal > by_insertion else (diagonal + 1, by_insertion)


def _traced_pairs(rows: list[dict[int, int]], diagonal: int, end: int) -> list[_IndexPair]:
    pairs = []
    for row in reversed(rows):
        previous, start = _diagonal_entry(row, diagonal)
        pairs += [(index, index - diagonal) for index in reversed(range(start, end))]
        diagonal = previous
        end = row[previous]
    return pairs[::-1]
