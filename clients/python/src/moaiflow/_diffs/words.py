"""Words in a typed text (docs/internals/CopyProtocol.md, "Comparing texts")."""

from __future__ import annotations

import re
import unicodedata

_SCRIPTS_WITHOUT_SPACES = re.compile(
    r"[\u0e00-\u109f\u1780-\u17ff\u1950-\u1b7f\u2e80-\u312f\u3190-\ua4cf\ua980-\uaadf\uf900-\ufaff\uff66-\uff9f"
    r"\U0001aff0-\U0001b2ff\U00020000-\U0003ffff]")
_NUMBER_SEPARATOR = re.compile(r"(?<=[0-9])[.,](?=[0-9])")
# Before a joiner, a skin tone or a tag, after a joiner, or between two regional indicators.
_INSIDE_EMOJI = re.compile(
    r"[\u200d\U0001f3fb-\U0001f3ff\U000e0020-\U000e007f]|(?<=\u200d)|(?<=[\U0001f1e6-\U0001f1ff])[\U0001f1e6-\U0001f1ff]")


def _word_start(text: str, index: int, limit: int) -> int:
    """The start of the word, number or grapheme that reaches up to an index."""
    while index > limit and (_is_in_word(text, index - 1) or _splits_grapheme(text, index)):
        index -= 1
    return index


def _word_end(text: str, index: int, limit: int) -> int:
    """The end of the word, number or grapheme that continues at an index."""
    while index < limit and (_is_in_word(text, index) or _splits_grapheme(text, index)):
        index += 1
    return index


def _is_in_word(text: str, index: int) -> bool:
    category = unicodedata.category(text[index])
    if category[0] in "LM" or category == "Nd":
        return not _SCRIPTS_WITHOUT_SPACES.match(text, index)
    return bool(_NUMBER_SEPARATOR.match(text, index))


def _splits_grapheme(text: str, index: int) -> bool:
    if not 0 < index < len(text):
        return False
    return unicodedata.category(text[index])[0] == "M" or bool(_INSIDE_EMOJI.match(text, index))
