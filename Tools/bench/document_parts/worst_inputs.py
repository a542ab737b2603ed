"""Inputs that aim at the expensive paths of the diff, the merge and the edits.

Each function takes a count, to which the size of its values is roughly proportional.
"""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

from .hub import encode

Item = TypeVar("Item")
BaseForm = Literal["token", "value", "none"]
EDITS = 1_000
DEPTH = 60
# Just below the distance at which Myers' search gives up.
SCATTERED = 700


@dataclass(frozen=True)
class Input:
    """One agent changes `base` to `stored`. Another then sends `written` or `edits`."""

    base: object
    stored: object
    written: object = None
    edits: Sequence[object] = ()
    base_form: BaseForm = "token"

    @property
    def size(self) -> int:
        return max(len(encode(value)) for value in (self.base, self.stored, self.written))


def sides(version: Callable[[int], object]) -> Input:
    return Input(version(0), version(1), version(2))


def text(lines: Sequence[object]) -> str:
    return "".join(f"{line}\n" for line in lines)


def letters(count: int, seed: int) -> list[str]:
    return random.Random(seed).choices("ab", k=count)


def scattered(items: Sequence[Item], side: int, new: Item) -> list[Item]:
    """Removes and inserts items at random places. Side 0 is unchanged."""
    chance = random.Random(side)
    items = list(items)
    for _ in range(SCATTERED if side else 0):
        del items[chance.randrange(len(items))]
        items.insert(chance.randrange(len(items)), new)
    return items


def shuffled(items: list[Item], side: int) -> list[Item]:
    return random.Random(side).sample(items, len(items)) if side else items


def with_ids(count: int, value: int = 0) -> list[dict[str, int]]:
    return [{"id": n, "v": value} for n in range(count)]


def nested(value: object, depth: int, wrap: Callable[[object], object]) -> object:
    return nested(wrap(value), depth - 1, wrap) if depth else value


def fields(count: int, value: object) -> dict[str, object]:
    return {f"{n:x}": value for n in range(count)}


def alternating(count: int, side: int) -> list[str]:
    """Each side changes every fourth word, and no two changes touch."""
    return [f"{n:x}{'!' if side and n % 4 == 2 * side - 2 else ''}" for n in range(count)]


def edits(base: object, stored: object, edit: Callable[[int], object], base_form: BaseForm = "token") -> Input:
    return Input(base, stored, edits=[edit(n) for n in range(EDITS)], base_form=base_form)


def list_edits(count: int, edit: Callable[[int], object]) -> Input:
    return edits({"l": with_ids(count)}, {"l": [{"id": -1}, *with_ids(count)]}, edit)


def text_edits(count: int, old: str) -> Input:
    base = text(["a"] * count + [f"<{n}>" for n in range(EDITS)])
    return edits(base, f"b\n{base}", lambda n: {"op": "replace_text", "old": old.format(n), "new": f"[{n}]"})


def long_names(count: int) -> Input:
    return sides(lambda s: nested(fields(count, s), DEPTH, lambda inner: {"n" * (count // 8): inner}))


def wordless_lines(count: int) -> Input:
    """Pairing compares each old line with each new line, and looks for a word in both."""
    return Input(
        text([f"line {n:07} of the old text" for n in range(count)]), "a\n", text(["-" * 14 * count, "=" * 14 * count])
    )


def indexed_edits(count: int) -> Input:
    """Each edit compares the list with the base's list. A base that is sent as a value shares no storage with it."""
    rows = [[0] * count, 0]
    return edits({"l": rows, "v": 0}, {"l": rows, "v": 1}, lambda _: {"op": "increment", "path": "/l/1"}, "value")


def alternating_edits(count: int) -> Input:
    """Each increment forces a merge of the set before it."""
    base: dict[str, Any] = {"l": scattered([0] * count, 1, 1), "n": 0}
    return edits(
        base,
        {**base, "l": scattered(base["l"], 2, 1)},
        lambda n: {"op": "increment", "path": "/n"} if n % 2 else {"op": "set", "path": f"/l/{n}", "value": 2},
    )


def unseen_edits(count: int) -> Input:
    """Each conflict holds the whole stored part."""
    value = {"part": {"l": [0] * count}}
    return edits(value, {**value, "v": 1}, lambda n: {"op": "set", "path": "/part", "value": n}, "none")


INPUTS: dict[str, Callable[[int], Input]] = {
    "text: empty lines, scattered edits": lambda n: sides(lambda s: text(scattered([""] * n, s, "x"))),
    "text: two letters, scattered edits": lambda n: sides(lambda s: text(scattered(letters(n, 0), s, "a"))),
    "text: two letters, unrelated": lambda n: sides(lambda s: text(letters(n, s))),
    "text: shuffled lines": lambda n: sides(lambda s: text(shuffled(list(range(n)), s))),
    "text: alternating lines": lambda n: sides(lambda s: text(alternating(n, s))),
    "text: every other line conflicts": lambda n: sides(lambda s: text([k if k % 2 else s for k in range(n)])),
    "text: every line merges by words": lambda n: sides(
        lambda s: text([f"{int(s == 1)} line {k:06} of the text {int(s == 2)}" for k in range(n)])
    ),
    "text: replaced by two lines without words": wordless_lines,
    "text: one line of two-letter words": lambda n: sides(lambda s: " ".join(scattered(letters(n, 0), s, "a")) + "\n"),
    "text: one line, alternating words": lambda n: sides(lambda s: " ".join(alternating(n, s)) + "\n"),
    "list: two digits, scattered edits": lambda n: sides(lambda s: scattered([k % 2 for k in range(n)], s, 0)),
    "list: reversed and rotated": lambda n: Input([*range(n)], [*range(n)][::-1], [*range(n // 2, n), *range(n // 2)]),
    "list: shuffled": lambda n: sides(lambda s: shuffled(list(range(n)), s)),
    "list: neighbours swapped": lambda n: sides(lambda s: [k ^ s for k in range(n)]),
    "list: maximum nesting": lambda n: sides(lambda s: nested([*[0] * n, s], DEPTH, lambda inner: [inner, s])),
    "ids: reversed, and all edited": lambda n: Input(with_ids(n), with_ids(n)[::-1], with_ids(n, 1)),
    "ids: shuffled": lambda n: sides(lambda s: shuffled(with_ids(n), s)),
    "ids: every item conflicts": lambda n: sides(lambda s: with_ids(n, s)),
    "ids: maximum nesting": lambda n: sides(
        lambda s: nested([*[0] * n, s], DEPTH // 2, lambda inner: [{"id": 1, "v": inner}])
    ),
    "object: every field conflicts": lambda n: sides(lambda s: {"all": fields(n, s)}),
    "object: maximum nesting, long names, conflicts": long_names,
    "edits: 1,000 sets by id": lambda n: list_edits(
        n, lambda k: {"op": "set", "path": f"/l/id={n - 1 - k % n}/v", "value": 1}
    ),
    "edits: 1,000 moves": lambda n: list_edits(
        n, lambda k: {"op": "move", "from": f"/l/id={n - 1 - k % n}", "path": "/l/0"}
    ),
    "edits: 1,000 text replacements": lambda n: text_edits(n, "<{}>"),
    "edits: 1,000 texts that are not found": lambda n: text_edits(n, "a\nmissing {}"),
    "edits: 1,000 increments at an index": indexed_edits,
    "edits: 1,000 sets and increments in turn": alternating_edits,
    "edits: 1,000 sets of a large unseen part": unseen_edits,
}


def fitted(build: Callable[[int], Input], size: int) -> Input:
    """The input with values of just under `size` bytes, which leaves room for the merged value."""
    count = 2_000
    for _ in range(20):
        built = build(count)
        share = built.size / size
        if 0.93 <= share <= 0.97:
            return built
        count = round(count * 0.95 / share)
    raise SystemExit(f"error: an input cannot be made as small as {size:,} bytes; raise --kib")
