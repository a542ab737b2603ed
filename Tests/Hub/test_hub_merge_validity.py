"""Valid JSON, YAML and TOML never merge to an invalid text, as independent parsers judge it (§3.12)."""

import contextlib
import json
import random
import sys

import pytest
import yaml
from moaiflow import MergeConflict
from real_hub import RealHub

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

PARSERS = {"json": json.loads, "yaml": lambda text: list(yaml.compose_all(text)), "toml": tomllib.loads}
# KEY becomes a random name.
FRAGMENTS = {
    "json": ['"KEY": 1,', '"//": "KEY",', '"KEY": 18446744073709551615,', '"KEY": [\n1,\n2\n],', '"KEY": {\n"x":1\n},'],
    "yaml": [
        "KEY: 1", "KEY:\n  a: 1\n  b: 2", "KEY:\n  - one\n  - two", "KEY:\n- id: KEY\n  run: x", "KEY: &p\n  c: 3",
        "KEY: *p", "KEY: [*p, 1]", "KEY:\n  <<: *p", "KEY: |\n  first\n  second", "KEY: >-\n    deep\n    text",
        "KEY: [\n  1,\n  2\n]", 'KEY: "two\n  lines"', "KEY: plain\n  more", "KEY: {a: 1}", "# note", "KEY:", "---",
    ],
    "toml": [
        "KEY = 1", "[KEY]", "[a.KEY]", "[[KEY]]", "a.KEY = 2", "KEY = [\n  1,\n  2\n]", 'KEY = """\ntext\n"""',
        "KEY = { x = 1, y = 2 }", "# note", '"KEY" = [1, 2]',
    ],
}


def is_valid(kind, text):
    try:
        PARSERS[kind](text)
    except (ValueError, yaml.YAMLError):
        return False
    return True


def fragment(kind, dice):
    return (dice.choice(FRAGMENTS[kind]).replace("KEY", dice.choice("abcdefghijkl")) + "\n").splitlines(keepends=True)


def changed(kind, text, dice):
    lines = text.splitlines(keepends=True)
    start = dice.randrange(len(lines) + 1)
    end = start + dice.randint(1, 3)
    old = lines[start:end]
    new = fragment(kind, dice)
    lines[start:end] = dice.choice([
        [], new, new + old, [dice.choice(new), *old], old[::-1], ["  " + line for line in old], [new[0], *old[1:]],
        [*(line.rstrip() + ",\n" for line in old[:1]), new[-1].rstrip(",\n") + "\n", *old[1:]],
    ])
    return "".join(lines)


def versions(kind, seed, fragments=4, edits=(1, 2)):
    """A base and two sides, which are all valid."""
    dice = random.Random(seed)

    def edit(text, change, count):
        for _ in range(count):
            attempts = (change(text) for _ in range(20))
            text = next((new for new in attempts if new != text and is_valid(kind, new)), text)
        return text

    if kind == "json":
        base = edit('{\n"z": 0\n}\n', lambda text: "{\n" + "".join(fragment(kind, dice)) + text[2:], 3)
    else:
        base = edit("", lambda text: text + "".join(fragment(kind, dice)), fragments)
    return [base, *(edit(base, lambda text: changed(kind, text, dice), dice.randint(*edits)) for _ in range(2))]


@pytest.mark.parametrize("kind", PARSERS)
def test_valid_texts_merge_to_a_valid_text(kind):
    merged = 0
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        for seed in range(150):
            texts = versions(kind, seed)
            outcome = client.merge(*texts[1:], base=texts[0], format=kind, prefer=["stored", "written"][seed % 2])
            assert is_valid(kind, outcome["value"]), (seed, texts, outcome["value"])
            merged += not outcome.get("dropped")
    assert merged > 30


@pytest.mark.parametrize("kind", PARSERS)
def test_a_settlement_with_different_winners_gives_a_valid_text(kind):
    mixed = 0
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        ann, bob = (client.swarm().join(name).state for name in ("ann", "bob"))
        for seed in range(130):
            key = f"{seed}.{kind}"
            base, stored, written = versions(kind, seed, fragments=7, edits=(2, 3))
            ann.merge(key, base)
            read = bob.read(key)
            ann.merge(key, stored, base=read)
            try:
                bob.merge(key, written, base=read)
            except MergeConflict as error:
                choices = [["written", "stored"][(seed + index) % 2] for index in range(len(error.conflicts))]
                bob.settle(error, choices=choices)
                mixed += len(choices) > 1
            assert is_valid(kind, ann.read(key).value), seed
    assert mixed > 0
