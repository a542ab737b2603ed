"""Computes and applies binary deltas.

A delta is a sequence of instructions. Each starts with two signed 64-bit little-endian integers, an offset and a
length. An offset of -1 inserts the bytes that follow. Any other offset copies that range of the base.
"""

from __future__ import annotations

import bisect
import itertools
import struct
from collections.abc import Callable, Iterator, Sequence

# A range of the base, or new bytes.
_Piece = range | memoryview

_INSTRUCTION = struct.Struct("<qq")
_INSERT = -1
_PROBE_BYTES = 48
_NEARBY_BYTES = 2_048
# A shorter match may be only the structure that all elements of a list repeat.
_LONG_MATCH_BYTES = 1_024
# These limits bound the work for unrelated data. Reaching them only makes the delta larger.
_MAX_PROBES = 20_000
_MAX_FULL_SEARCHES = 200


def difference(base: bytes, data: bytes) -> bytes:
    """Returns a delta that turns `base` into `data`."""
    parts = []
    done = 0
    for start, source in _matches(base, data):
        if start > done:
            parts += [_INSTRUCTION.pack(_INSERT, start - done), data[done:start]]
        if source:
            parts.append(_INSTRUCTION.pack(source.start, len(source)))
        done = start + len(source)
    return b"".join(parts)


def apply(base: bytes, deltas: Sequence[bytes]) -> bytes:
    """Applies the deltas in order, without building the values in between. Raises `ValueError` for an invalid delta."""
    if not deltas:
        return base
    pieces = _compose([memoryview(base)], _combine(deltas))
    return b"".join(piece for piece in pieces if isinstance(piece, memoryview))


def _matches(base: bytes, data: bytes) -> Iterator[tuple[int, range]]:
    """Yields positions in `data` with the equal ranges of `base`. The last is the common suffix, which may be empty."""
    suffix = _equal_before(base, len(base), data, len(data), len(data))
    end = len(data) - suffix
    done = 0
    position = 0
    expected = 0
    long_match_end = 0
    next_full_search = 0
    full_searches = 0
    for _ in range(_MAX_PROBES):
        if position + _PROBE_BYTES > end:
            break
        probe = data[position:position + _PROBE_BYTES]
        gap = position - done
        found = base.find(probe, expected, expected + gap + _NEARBY_BYTES)
        if found < 0 and gap > 0:
            # A match of repeated structure can lead too far ahead.
            found = base.rfind(probe, max(0, expected - 2 * _NEARBY_BYTES), expected)
        is_worth_searching = gap > 0 and end - position > min(_NEARBY_BYTES, len(base) // 16)
        if found < 0 and is_worth_searching and position >= next_full_search and full_searches < _MAX_FULL_SEARCHES:
            found = base.find(probe)
            full_searches += 1
            next_full_search = position + min((position - long_match_end) // 4, len(data) // 32)
        if found < 0:
            position += max(16, min(gap // 4, len(data) // 64))
            continue
        before = _equal_before(base, found, data, position, gap)
        after = _equal_after(base, found, data, position, end - position)
        yield position - before, range(found - before, found + after)
        position += after
        done = position
        expected = found + after
        if before + after >= _LONG_MATCH_BYTES:
            long_match_end = position
            next_full_search = position + _PROBE_BYTES
    yield end, range(len(base) - suffix, len(base))


def _equal_after(base: bytes, offset: int, data: bytes, position: int, limit: int) -> int:
    view = memoryview(data)[position:]
    return _equal_length(lambda near, far: base.startswith(view[near:far], offset + near), limit)


def _equal_before(base: bytes, offset: int, data: bytes, position: int, limit: int) -> int:
    view = memoryview(data)
    return _equal_length(
        lambda near, far: base.startswith(view[position - far:position - near], offset - far), min(limit, offset))


def _equal_length(is_equal: Callable[[int, int], bool], limit: int) -> int:
    """Finds the first difference by exponential search, so that the bytes are compared in C."""
    length = 0
    step = 32
    while length + step <= limit and is_equal(length, length + step):
        length += step
        step *= 2
    while step := step // 2:
        if length + step <= limit and is_equal(length, length + step):
            length += step
    return length


def _combine(deltas: Sequence[bytes]) -> list[_Piece]:
    if len(deltas) == 1:
        return list(_parse(deltas[0]))
    middle = len(deltas) // 2
    return _compose(_combine(deltas[:middle]), _combine(deltas[middle:]))


def _parse(delta: bytes) -> Iterator[_Piece]:
    rest = memoryview(delta)
    while rest:
        if len(rest) < _INSTRUCTION.size:
            raise ValueError("a delta is truncated")
        offset, length = _INSTRUCTION.unpack_from(rest)
        rest = rest[_INSTRUCTION.size:]
        if offset == _INSERT and 0 < length <= len(rest):
            yield rest[:length]
            rest = rest[length:]
        elif offset >= 0 and length > 0:
            yield range(offset, offset + length)
        else:
            raise ValueError("a delta has an invalid instruction")


def _compose(first: list[_Piece], second: list[_Piece]) -> list[_Piece]:
    """Replaces each range in `second` with the pieces of `first` that it covers."""
    starts = [0, *itertools.accumulate(map(len, first))]
    result: list[_Piece] = []
    for piece in second:
        if isinstance(piece, memoryview):
            result.append(piece)
            continue
        if piece.stop > starts[-1]:
            raise ValueError("a delta reaches past the end of its base")
        for index in range(bisect.bisect_right(starts, piece.start) - 1, bisect.bisect_left(starts, piece.stop)):
            result.append(first[index][max(0, piece.start - starts[index]):piece.stop - starts[index]])
    return result
