"""The parts of a file at which a merge had to guess, and how a model or a program learns of them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .._core.errors import _log
from ..types import CombinedChange
from .errors import quoted

_SHOWN_GUESSES = 5
_GUESS_REASONS = {
    "both_changed": "you and another agent both changed this, and neither wrote the result",
    "parent_changed": "one of you renamed or moved a section or item here while the other edited inside it",
    "same_number": "you and another agent changed a number here in the same way, which counts once",
}


@dataclass(frozen=True)
class Guesses:
    # The hub lists only the first ones.
    parts: Sequence[CombinedChange] = ()
    count: int = 0

    @property
    def notice(self) -> str:
        """The lines to append to a tool's response. They are empty if the merge did not guess."""
        if not self.parts:
            return ""
        lines = ["", "Your change was stored, but another agent had edited the file, and the merge had to guess:"]
        lines += map(_describe, self.parts[:_SHOWN_GUESSES])
        if self.count > _SHOWN_GUESSES:
            lines.append(f"The first {_SHOWN_GUESSES} of {self.count} places are shown.")
        lines.append("If any of this is not what you meant, read the file again and correct it.")
        return "\n".join(lines)

    def log(self, path: str) -> None:
        """Logs the guesses, for a program that has no other way to see them."""
        if self.parts:
            places = ", ".join(f"line {part.get('line', 1)}" for part in self.parts)
            _log.warning("an edit of %s was stored, but the merge had to guess at %s; check the result", path, places)


def _describe(part: CombinedChange) -> str:
    place = f"Line {part['line']}" if "line" in part else "The file"
    return f"{place} is now {quoted(part['value'])}: {_GUESS_REASONS.get(part['reason'], part['reason'])}."
