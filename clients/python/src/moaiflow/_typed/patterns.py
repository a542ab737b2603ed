"""Translates pydantic's regular expressions for the hub, whose `\\w`, `\\d`, `\\s` and `.` are those of JavaScript."""

from __future__ import annotations

import re

# The members of each class in Rust, which pydantic uses by default, and in Python.
_RUST_CLASSES = {"d": r"\p{Nd}", "s": r"\p{White_Space}", "w": r"\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\u200c\u200d"}
_PYTHON_CLASSES = {"d": r"\p{Nd}", "s": r"\p{White_Space}\x1c-\x1f", "w": r"\p{L}\p{N}_"}
_ASCII_CLASSES = {"d": "0-9", "s": r"\t-\r ", "w": "0-9A-Za-z_"}
_HUB_PROPERTY = re.compile(
    r"L[ultmo]?|M[nce]?|N[dlo]?|P[cdseifo]?|S[mcko]?|Z[slp]?|C[cfson]?|Alphabetic|White_Space|Emoji|Emoji_Presentation"
    r"|ASCII|Letter|(Lower|Upper)case_Letter|Mark|Number|Decimal_Number|Punctuation|Symbol|Separator|Control")
_PATTERN_TOKEN = re.compile(
    r"\\[pPxuU]\{[^}]*\}|\\[pP].|\\x..|\\u....|\\U........|\\.|\(\?P?<\w+>|\(\?.|([*+?]|\{[\d,]+\})[?+]?|.", re.DOTALL)
_CLASS_TOKEN = re.compile(r"\\[pPxuU]\{[^}]*\}|\\[pP].|\\x..|\\u....|\\U........|\\.|&&|--|~~|.", re.DOTALL)
_LEADING_FLAGS = re.compile(r"\(\?([a-z]+)\)")
# The hub compiles a copy of a part for each repetition, and has room for 20,000 instructions.
_MAX_REPETITIONS = 5000


class _UntranslatablePattern(Exception):
    """The message names the syntax that the hub lacks."""


class _PatternTranslator:
    def __init__(self, source: str, python_flags: int | None = None) -> None:
        """`python_flags` is None if the pattern is for Rust's engine."""
        self._is_python = python_flags is not None
        self._flags = {
            letter for letter, flag in zip("aimsx", (re.A, re.I, re.M, re.S, re.X), strict=True)  # noqa: FURB167
            if flag & (python_flags or 0)}
        if leading := _LEADING_FLAGS.match(source):
            self._flags |= set(leading[1])
        self._source = source
        self._position = leading.end() if leading else 0
        self._classes = _ASCII_CLASSES if "a" in self._flags else _PYTHON_CLASSES if self._is_python else _RUST_CLASSES

    def translate(self) -> str:
        """Returns a pattern that matches the same texts. Raises _UntranslatablePattern."""
        if unknown := self._flags - set("asu"):
            raise _UntranslatablePattern(f"the flag (?{min(unknown)})")
        parts = []
        was_quantifier = False
        while self._position < len(self._source):
            token = self._take(_PATTERN_TOKEN)
            is_quantifier = token[0] in "*+?" or (token[0] == "{" and len(token) > 1)
            if is_quantifier and was_quantifier:
                raise _UntranslatablePattern("a repeated quantifier")
            parts.append(self._quantifier(token) if is_quantifier else self._atom(token))
            was_quantifier = is_quantifier
        return "".join(parts)

    def _take(self, pattern: re.Pattern[str]) -> str:
        match = pattern.match(self._source, self._position)
        if match is None:
            raise _UntranslatablePattern("an unclosed class")
        self._position = match.end()
        return match[0]

    def _quantifier(self, token: str) -> str:
        is_long = any(int(count) > _MAX_REPETITIONS for count in re.findall(r"\d+", token))
        if is_long or token[1:].endswith("+"):
            raise _UntranslatablePattern(f"the quantifier {token}")
        return token.replace("{,", "{0,")

    def _atom(self, token: str) -> str:
        if token == "[":
            return self._bracketed_class()
        if token == ".":
            return r"[\s\S]" if "s" in self._flags else r"[^\n]"
        if token == "$" and self._is_python:
            return r"(?=\n?$)"
        if token in (r"\A", r"\z", r"\Z"):
            return "^" if token == r"\A" else "$"
        if token.startswith("(?"):
            if token.endswith(">") and len(token) > len("(?>"):
                return "("
            if token[2] not in ":=!":
                raise _UntranslatablePattern(f"the group {token}")
        elif members := self._class_members(token):
            return f"[{'^' if token[1].isupper() else ''}{members}]"
        return self._character(token)

    def _class_members(self, token: str) -> str | None:
        return self._classes.get(token[1:].lower()) if token[0] == "\\" else None

    def _character(self, token: str) -> str:
        if token[0] != "\\":
            return token
        letter, name = token[1:2], token[2:].strip("{}")
        if letter in ("p", "P") and _HUB_PROPERTY.fullmatch(name):
            return f"\\{letter}{{{name}}}"
        if letter in ("x", "u", "U"):
            return token if letter != "U" and "{" not in token else f"\\u{{{name}}}"
        if letter == "a":
            return r"\x07"
        is_boundary = letter in ("<", ">") and not self._is_python
        if is_boundary or (letter.isalnum() and letter not in "tnvfr"):
            raise _UntranslatablePattern(token)
        return token

    def _bracketed_class(self) -> str:
        is_negated = self._take(re.compile(r"\^?")) == "^"
        members = r"\]" if self._take(re.compile(r"\]?")) else ""
        # The hub has no nested classes, so each of \W, \D and \S becomes a class of its own.
        complements = []
        while (token := self._take(_CLASS_TOKEN)) != "]":
            if not self._is_python and token in ("[", "&&", "--", "~~"):
                raise _UntranslatablePattern(f"{token} in a class")
            if not (named := self._class_members(token)):
                members += r"\[" if token == "[" else self._character(token)
                continue
            # A hyphen after a class is literal, but must not start a range from the class's last member.
            hyphen = self._take(re.compile(r"(-(?!-))?")) and r"\-"
            complements += [named] if token[1].isupper() else []
            members += hyphen if token[1].isupper() else named + hyphen
        members = re.sub(r"^\^", r"\\^", members)
        if not complements:
            return f"[{'^' if is_negated else ''}{members}]"
        choices = "|".join([*([f"[{members}]"] if members else []), *(f"[^{each}]" for each in complements)])
        return rf"(?:(?!{choices})[\s\S])" if is_negated else f"(?:{choices})"
