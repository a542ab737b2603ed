"""Reads versions with parsers that share no code or rules with the merge.

Each reader returns a value that ignores spacing which has no meaning in its format.
"""

import ast
import json
import re
import sys
from collections.abc import Hashable, Iterable
from typing import Any

import yaml
from markdown_it import MarkdownIt

from .tree import Version

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

MARKDOWN = MarkdownIt("commonmark").enable("table")


class Malformed(Exception):
    """A version is not valid in its format."""


def unique_keys(pairs: Iterable[tuple[Hashable, Any]]) -> dict[Hashable, Any]:
    mapping: dict[Hashable, Any] = {}
    for key, value in pairs:
        if key in mapping:
            raise Malformed(f"the key {key} is repeated")
        mapping[key] = value
    return mapping


class UniqueKeyLoader(yaml.SafeLoader):
    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Hashable, Any]:
        pairs = ((self.construct_object(key), self.construct_object(value, deep=True)) for key, value in node.value)
        return unique_keys(pairs)


def comments(text: str, marker: str) -> list[tuple[str, str]]:
    """Pairs each comment with the code on its line, or else on the next line. No shape has a marker in a string."""
    pairs: list[tuple[str, str]] = []
    pending: list[str] = []
    for line in text.splitlines():
        code, found, comment = line.partition(marker)
        if found:
            pending.append(comment.strip())
        if code.strip():
            pairs += [(each, code.strip(" ,")) for each in pending]
            pending = []
    return sorted(pairs + [(each, "") for each in pending])


def read_markdown(text: str) -> object:
    """Ignores how paragraphs are wrapped, the numbers of steps, and blank lines between list items."""
    return [
        (token.type, token.tag, token.content.split() if token.type == "inline" else token.content)
        for token in MARKDOWN.parse(text)
    ]


def read_yaml(text: str) -> object:
    try:
        return yaml.load(text, UniqueKeyLoader), comments(text, "#")
    except (yaml.YAMLError, TypeError) as error:
        raise Malformed(error) from error


def read_toml(text: str) -> object:
    try:
        return tomllib.loads(text), comments(text, "#")
    except tomllib.TOMLDecodeError as error:
        raise Malformed(error) from error


def read_json_file(text: str) -> object:
    """The order of keys counts."""
    try:
        value = json.loads(re.sub("//.*", "", text), object_pairs_hook=unique_keys)
    except json.JSONDecodeError as error:
        raise Malformed(error) from error
    return json.dumps(value), comments(text, "//")


def read_python(text: str) -> object:
    try:
        return ast.dump(ast.parse(text)), comments(text, "#")
    except SyntaxError as error:
        raise Malformed(error) from error


def read_tokens(text: str) -> object:
    """For languages with braces, in which equal tokens make equal programs."""
    return re.findall(r'//[^\r\n]*|"[^"\n]*"|\w+|\S', text)


def read_lines(text: str) -> object:
    return [line for line in text.splitlines() if line]


def read_value(value: Version) -> object:
    return json.dumps(value, sort_keys=True)
