"""Keeps the manual short enough to finish. Words are counted as by `wc -w`, including code.

If a limit is reached, remove repetition first. Keep every reason and limit that still holds.
"""

import unittest
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"


def words(page: Path) -> int:
    return len(page.read_text(encoding="utf-8").split())


def pages(*, without: tuple[str, ...] = ()) -> list[Path]:
    """The pages of the manual, including its indexes."""
    left_out = {"internals", *without}
    return [page for page in DOCS.rglob("*.md") if page.relative_to(DOCS).parts[0] not in left_out]


class LengthTests(unittest.TestCase):
    def test_the_quickstart_has_at_most_1500_words(self) -> None:
        self.assertLessEqual(words(DOCS / "start/PythonQuickstart.md"), 1_500)

    def test_the_swift_quickstart_has_at_most_1200_words(self) -> None:
        self.assertLessEqual(words(DOCS / "start/SwiftQuickstart.md"), 1_200)

    def test_the_guides_together_have_fewer_than_40000_words(self) -> None:
        counts = {str(page.relative_to(DOCS)): words(page) for page in pages(without=("reference",))}
        longest = sorted(counts.items(), key=lambda item: -item[1])[:5]
        self.assertLess(sum(counts.values()), 40_000, f"the longest guides are {longest}")

    def test_the_guides_and_the_reference_have_at_most_80700_words(self) -> None:
        self.assertLessEqual(sum(map(words, pages())), 80_700)
