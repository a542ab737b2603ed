"""The settings of a swarm that a copy must know: the size limit, and which strings are typed texts."""

from __future__ import annotations

from collections.abc import Sequence

from .._core.models import JSON
from .._diffs.patches import _path_segments, _Step

# The limit until the hub has stated that of the swarm.
_DEFAULT_VALUE_BYTES = 8 << 20
# The most paths that a copy remembers from the rules of its edits.
_MAX_EDIT_TEXTS = 256


class _CopyPolicy:
    def __init__(self) -> None:
        # The patterns to which the copy's edits have given the rule `text`, oldest first.
        self._edit_texts: dict[str, tuple[list[str], bool]] = {}
        self.update({"value_bytes": _DEFAULT_VALUE_BYTES, "texts": []})

    def update(self, fields: dict[str, JSON]) -> None:
        """Takes the `policy` of an update."""
        self.fields = fields
        self.value_bytes: int = fields["value_bytes"]
        self._texts = [(_path_segments(text["path"]), bool(text["typed"])) for text in fields["texts"]]
        self._texts += self._edit_texts.values()
        # A run asks about one path many times.
        self._last_answer: tuple[str | None, bool] = (None, False)

    def add_texts(self, rules: dict[str, str]) -> None:
        for path, rule in rules.items():
            if rule == "text" and path not in self._edit_texts:
                self._edit_texts[path] = (_path_segments(path), True)
                if len(self._edit_texts) > _MAX_EDIT_TEXTS:
                    del self._edit_texts[next(iter(self._edit_texts))]
                self.update(self.fields)

    def is_typed(self, path: str) -> bool:
        if path != self._last_answer[0]:
            segments = _path_segments(path)
            answers = (is_typed for pattern, is_typed in self._texts if _matches_pattern(segments, pattern))
            self._last_answer = (path, next(answers, False))
        return self._last_answer[1]

    def is_typing(self, patch: Sequence[_Step] | None) -> bool:
        """Returns whether the patch has only text steps in typed texts."""
        return patch is not None and all("at" in step and self.is_typed(step["path"]) for step in patch)


def _matches_pattern(segments: list[str], pattern: list[str]) -> bool:
    return len(segments) == len(pattern) and all(
        wanted in ("*", segment) for segment, wanted in zip(segments, pattern, strict=True))
