"""The settings of a swarm that a copy must know: the size limit, and which strings are typed texts."""

from __future__ import annotations

from collections.abc import Sequence

from ._models import JSON
from ._patches import _path_segments, _Step

# The limit of a swarm whose hub has not stated one.
_DEFAULT_VALUE_BYTES = 512 << 10


class _CopyPolicy:
    def __init__(
        self, value_bytes: int = _DEFAULT_VALUE_BYTES, texts: Sequence[dict[str, JSON]] = (),
        takes_edit_rules: bool = False,
    ) -> None:
        self.value_bytes = value_bytes
        self.takes_edit_rules = takes_edit_rules
        self._texts = [(_path_segments(text["path"]), bool(text["typed"])) for text in texts]
        # A run asks about one path many times.
        self._last_answer: tuple[str | None, bool] = (None, False)

    def is_typed(self, path: str) -> bool:
        if path != self._last_answer[0]:
            segments = _path_segments(path)
            answers = (is_typed for pattern, is_typed in self._texts if _matches_pattern(segments, pattern))
            self._last_answer = (path, next(answers, False))
        return self._last_answer[1]

    def is_typing(self, patch: Sequence[_Step] | None) -> bool:
        """Returns whether the patch is one text step in a typed text."""
        return patch is not None and len(patch) == 1 and "at" in patch[0] and self.is_typed(patch[0]["path"])


def _matches_pattern(segments: list[str], pattern: list[str]) -> bool:
    return len(segments) == len(pattern) and all(
        wanted in ("*", segment) for segment, wanted in zip(segments, pattern, strict=True))
