"""A pytest plugin that deals the slow tests into shares. `-m 'share(number=2)'` selects one share.

As a program, it prints the number of the share that `make test` runs at the current commit.
"""

from __future__ import annotations

import collections
import subprocess
import zlib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

COUNT = 5
# Share 1 gets half as many tests as the others, because it also has the quickstart's build.
TURNS = (1, 2, 3, 4, 5, 2, 3, 4, 5)


def needs_a_share(item: pytest.Item) -> bool:
    """A very long test can name its own share, to keep the shares even."""
    marks = {mark.name for mark in item.iter_markers()}
    return "slow" in marks and not marks & {"essential", "benchmark", "share"}


class Dealer:
    """Gives the slow tests of a file to the shares in turn, because they tend to take equally long."""

    def __init__(self) -> None:
        self._dealt: collections.Counter[str] = collections.Counter()

    def next_share(self, file: str) -> int:
        self._dealt[file] += 1
        # Without the offset, the first share would get the only test of each small file.
        return TURNS[(zlib.crc32(file.encode()) + self._dealt[file]) % len(TURNS)]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Runs before pytest applies `-m` and `-k`, because a later plugin's hooks are called first."""
    import pytest

    dealer = Dealer()
    for item in filter(needs_a_share, items):
        item.add_marker(pytest.mark.share(number=dealer.next_share(item.nodeid.partition("::")[0])))


def share_of_commit() -> int:
    """Returns 1 outside a git repository."""
    commit = subprocess.run(["git", "rev-parse", "HEAD"], capture_output=True, text=True, check=False)
    return int(commit.stdout, 16) % COUNT + 1 if commit.returncode == 0 else 1


if __name__ == "__main__":
    print(share_of_commit())
