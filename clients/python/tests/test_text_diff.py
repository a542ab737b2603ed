"""Properties of the steps between two texts. Tests/CopyVectors has exact cases."""

import argparse
import inspect
import random
import re

import pytest
from moaiflow._diffs.patches import _diff, _LinePatch, _patched
from moaiflow._diffs.sequence_diff import _MyersSearch


def checked_steps(old: str, new: str, *, is_typed: bool = True) -> list[dict]:
    steps = _diff(old, new, lambda _: is_typed)
    assert _patched(old, steps) == new
    assert len(steps) <= 1000
    end = 0
    for step in steps:
        assert step["at"] >= end and step["old"] != step["new"]
        end = step["at"] + len(step["new"].encode())
    return steps


def test_the_steps_of_random_texts_ascend_and_lead_to_the_new_text() -> None:
    rng = random.Random(1)
    pieces = ["a", "b", "ab", "1", " ", " ", "\n", "\n", "\r\n", "_", "é", "\u0301", "😀"]
    for _ in range(1500):
        old = rng.choices(pieces, k=rng.randrange(30))
        new = "".join(piece if rng.random() < 0.8 else rng.choice(pieces) * rng.randrange(3) for piece in old)
        checked_steps("".join(old), new)
        checked_steps("".join(old) + "\n", new, is_typed=False)


def test_the_search_finds_a_longest_common_subsequence() -> None:
    rng = random.Random(2)
    for _ in range(500):
        old, new = (rng.choices("abc", k=rng.randrange(12)) for _ in range(2))
        lengths = [[0] * (len(new) + 1) for _ in range(len(old) + 1)]
        for i, first in enumerate(old):
            for j, second in enumerate(new):
                lengths[i + 1][j + 1] = max(lengths[i][j] + (first == second), lengths[i][j + 1], lengths[i + 1][j])
        pairs = _MyersSearch().common_pairs(old, new)
        assert len(pairs) == lengths[-1][-1]
        assert all(old[i] == new[j] for i, j in pairs)


@pytest.mark.parametrize(
    "text", [inspect.getsource(argparse), argparse.__doc__, " ".join(argparse.__doc__.split())],
    ids=["code", "prose", "one line"])
def test_scattered_changes_of_real_text_touch_only_their_words(text) -> None:
    rng = random.Random(3)
    words = list(re.finditer("[A-Za-z0-9]+", text))
    for _ in range(10):
        chosen = sorted(rng.sample(words, 12), key=re.Match.start)
        new = text
        for word in reversed(chosen):
            new = new[:word.start()] + "QQ" + new[word.end():]
        assert [step["old"] for step in checked_steps(text, new)] == [word[0] for word in chosen]


@pytest.mark.parametrize("piece", ["x ", "same line\n", "字"])
def test_two_changes_of_a_large_repetitive_text_stay_small(piece) -> None:
    middle = piece * 50_000
    assert [step["old"] for step in checked_steps(f"a {middle}b", f"c {middle}d")] == ["a", "b"]


def test_too_many_differences_become_one_step() -> None:
    rng = random.Random(4)
    assert len(checked_steps(*(" ".join(rng.choices("ab", k=30_000)) for _ in range(2)))) == 1
    for count, expected in ((1000, 1000), (1001, 1)):
        old = "".join(f"line {number} a\n" for number in range(count))
        assert len(checked_steps(old, old.replace("a", "b"))) == expected


def test_a_rejection_shows_no_intermediate_text() -> None:
    patch = _LinePatch("a 1 b", [], 0, checked_steps("a 1 b", "c 1 d"))
    assert patch() == [{"path": "", "old": "a 1 b", "new": "c 1 d"}]
