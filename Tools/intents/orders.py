"""The orders in which a merged list may have its items."""

import itertools
from collections.abc import Collection, Iterator, Sequence


def reordered(before: Sequence[str], after: Sequence[str]) -> set[str]:
    """Returns the items that some shortest series of moves would move. After a swap of neighbours, that is both."""
    old = [item for item in before if item in after]
    new = [item for item in after if item in before]
    for count in range(len(old)):
        explanations = [
            moved
            for moved in itertools.combinations(old, count)
            if [item for item in old if item not in moved] == [item for item in new if item not in moved]
        ]
        if explanations:
            return set(itertools.chain(*explanations))
    return set()


def acceptable_orders(
    items: Collection[str], before: Sequence[str], writes: Sequence[Sequence[str]]
) -> Iterator[list[str]]:
    """Yields each order of `items` that agrees with every writer's order, except where another writer has placed one.

    An item that was placed beside an item that another writer moved may go anywhere, because it could follow that
    neighbour or stay behind.
    """
    moved = [reordered(before, write) for write in writes]
    placed = [own | (set(write) - set(before)) for own, write in zip(moved, writes, strict=True)]
    predecessors: dict[str, set[str]] = {item: set() for item in items}
    for writer, write in enumerate(writes):
        moved_by_others = set().union(*moved[:writer], *moved[writer + 1 :])
        exempt = set().union(*placed[:writer], *placed[writer + 1 :])
        exempt |= {item for item in placed[writer] if neighbours(item, write, placed[writer]) & moved_by_others}
        for first, second in itertools.pairwise(item for item in write if item in items and item not in exempt):
            predecessors[second].add(first)
    return topological_orders(predecessors, [])


def neighbours(item: str, items: Sequence[str], skipped: set[str]) -> set[str]:
    remaining = [each for each in items if each == item or each not in skipped]
    position = remaining.index(item)
    return set(remaining[max(position - 1, 0) : position + 2])


def topological_orders(predecessors: dict[str, set[str]], start: list[str]) -> Iterator[list[str]]:
    if len(start) == len(predecessors):
        yield start
    for item, earlier in predecessors.items():
        if item not in start and earlier.issubset(start):
            yield from topological_orders(predecessors, [*start, item])
