"""The hub finds the sections that markdown-it finds, between fences, HTML blocks, lists and block quotes (§4.16)."""

import contextlib
import random
import re

import pytest
from markdown_it import MarkdownIt
from moaiflow import Edit, MergeConflict
from real_hub import RealHub

PREFIXES = [""] * 8 + [" ", "  ", "   ", "    ", "\t", "> ", ">", "- ", "1. ", "2) ", "-\t", "*   "]
# TITLE becomes a unique word.
LINES = [
    "", "", "", "TITLE", "TITLE", "# TITLE", "## TITLE #", "### TITLE", "#TITLE", "```", "```sh", "````", "~~~",
    "``` `", "===", "---", "-", "***", "<div>", "</div>", "<script>", "</script>", "<!--", "-->", '<a b="c">',
    "<b>x", "<?p", "?>",
]


def generate(seed):
    dice = random.Random(seed)
    lines = (dice.choice(PREFIXES) + dice.choice(LINES).replace("TITLE", f"t{number}") for number in range(8))
    return "\n".join(lines) + "\n# End\n"


def heading_levels(text):
    # Unlike CommonMark, the hub needs no blank line between a closing tag and an unindented heading.
    text = re.sub(r"(</\w+>\n)(?=#+ )", r"\1\n", text)
    return [int(token.tag[1]) for token in MarkdownIt().parse(text) if token.type == "heading_open" and not token.level]


def test_generated_texts_have_the_headings_of_commonmark():
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        state = client.swarm().join("ann").state
        for seed in range(200):
            text = generate(seed)
            state.merge(f"{seed}.md", text)
            # The refusal lists the text's headings.
            with pytest.raises(MergeConflict) as refusal:
                state.edit(f"{seed}.md", Edit.append("", "x", section="Absent"))
            levels = [heading.index(" ") for heading in refusal.value.conflicts[0]["stored"]]
            assert levels == heading_levels(text), (seed, text)
