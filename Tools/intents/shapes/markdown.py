"""Markdown: a handbook with all kinds of block, a nested checklist and a changelog."""

import itertools
import textwrap
from collections.abc import Iterable, Iterator

from ..readers import read_markdown
from ..tree import ITEM, KEY, PARENT, Kind, Node, Operation, Shape, Slot
from ..words import ACTIONS, NUMBERS, PEOPLE, PERIODS, STAGES, SUBJECTS, TOPICS, words

WRAP_WIDTH = 60


def join_blocks(blocks: Iterable[str]) -> str:
    return "\n\n".join(block for block in blocks if block) + "\n"


PARAGRAPH = Kind("paragraph", SUBJECTS, {"period": PERIODS, "owner": PEOPLE, "days": NUMBERS})
FENCE = Kind("fence", SUBJECTS, {"action": ACTIONS, "stage": STAGES})
ROW = Kind("row", SUBJECTS, {"owner": PEOPLE, "period": PERIODS})
BULLET = Kind("bullet", SUBJECTS, {"action": ACTIONS, "stage": STAGES})
BLOCKS = Slot([PARAGRAPH, PARAGRAPH, FENCE], 1, 2)
TABLE_SUBSECTION = Kind("table subsection", TOPICS, slots={"rows": Slot([ROW], 2, 3)}, operations=PARENT)
PROSE_SUBSECTION = Kind(
    "prose subsection",
    TOPICS,
    slots={"blocks": BLOCKS, "bullets": Slot([BULLET], 0, 3)},
    operations=PARENT,
    adjoining=("blocks", "bullets"),
)
SECTION = Kind(
    "section",
    TOPICS,
    slots={"blocks": BLOCKS, "subsections": Slot([TABLE_SUBSECTION, PROSE_SUBSECTION], 0, 2)},
    operations=PARENT,
)


def render_block(block: Node) -> str:
    if block.kind is FENCE:
        return block.fill("```sh\n# Run this from the repository.\ncd ops\n\n./{action} {name} --env {stage}\n```")
    sentences = (
        "The {name} job runs {period} and writes its report to the shared drive. If it fails twice, ask {owner} before "
        "you restart it. Old {name} are kept for {days} days."
    )
    return textwrap.fill(block.fill(sentences), WRAP_WIDTH)


def subsection_blocks(subsection: Node) -> Iterator[str]:
    yield subsection.fill("### {name}")
    if subsection.kind is TABLE_SUBSECTION:
        rows = [row.fill("| {name} | {owner} | {period} |") for row in subsection["rows"]]
        yield "\n".join(["| Data | Owner | Review |", "| --- | --- | --- |", *rows])
    else:
        for kind, parts in itertools.groupby(subsection["blocks"] + subsection["bullets"], lambda part: part.kind):
            if kind is BULLET:
                yield "\n".join(bullet.fill("- Always {action} the {name} in {stage}.") for bullet in parts)
            else:
                yield from map(render_block, parts)


def render_handbook(root: Node) -> str:
    blocks = ["# Operations handbook"]
    for section in root["sections"]:
        blocks += [section.fill("## {name}"), *map(render_block, section["blocks"])]
        for subsection in section["subsections"]:
            blocks += subsection_blocks(subsection)
    return join_blocks(blocks)


HANDBOOK = Shape(
    "handbook", "md", Kind("handbook", slots={"sections": Slot([SECTION], 2, 3)}), render_handbook, read_markdown
)

BOXES = (" ", "x")
SUBTASK = Kind("subtask", SUBJECTS, {"box": BOXES, "owner": PEOPLE})
STEP = Kind("step", SUBJECTS, {"box": BOXES, "action": ACTIONS}, {"subtasks": Slot([SUBTASK], 0, 2)})
PHASE = Kind("phase", TOPICS, slots={"steps": Slot([STEP], 2, 4)}, operations=PARENT)


def render_checklist(root: Node) -> str:
    blocks = ["# Launch checklist"]
    for phase in root["phases"]:
        lines = []
        for number, step in enumerate(phase["steps"], 1):
            marker = f"{number}. "
            lines.append(marker + step.fill("[{box}] Run `{action}` on all {name}"))
            lines += [" " * len(marker) + each.fill("- [{box}] Ask {owner} about {name}") for each in step["subtasks"]]
        blocks += [phase.fill("## {name}"), "\n".join(lines)]
    return join_blocks(blocks)


CHECKLIST = Shape(
    "checklist", "md", Kind("checklist", slots={"phases": Slot([PHASE], 2, 3)}), render_checklist, read_markdown
)

VERSIONS = tuple(f"{major}.{minor}.0" for major in range(1, 5) for minor in range(6))
ENTRY = Kind("entry", SUBJECTS, {"action": ACTIONS, "issue": range(100, 400)})
LONG_ENTRY = Kind("long entry", SUBJECTS, {"action": ACTIONS, "stage": STAGES})
CATEGORY = Kind(
    "category",
    words("Added Changed Fixed Removed"),
    slots={"entries": Slot([ENTRY, ENTRY, LONG_ENTRY], 1, 3)},
    operations=KEY,
    is_key=True,
)
CATEGORIES = Slot([CATEGORY], 1, 2)
RELEASE = Kind(
    "release",
    VERSIONS,
    {"month": words("03 05 08 11")},
    {"categories": CATEGORIES},
    operations=(ITEM | Operation.RENAME) & ~Operation.REORDER,
)


def render_entry(entry: Node) -> str:
    if entry.kind is LONG_ENTRY:
        return entry.fill("- **Breaking:** the {name} API requires a token.\n  Run `{action}` in {stage} to upgrade.")
    return entry.fill("- The `{action}` command for {name} (#{issue}).")


def render_changelog(root: Node) -> str:
    blocks = ["# Changelog", "All notable changes to this project are documented in this file."]
    for release in (root, *root["releases"]):
        blocks.append("## [Unreleased]" if release is root else release.fill("## [{name}] - 2025-{month}-14"))
        for category in release["categories"]:
            blocks += [category.fill("### {name}"), "\n".join(map(render_entry, category["entries"]))]
    return join_blocks(blocks)


CHANGELOG = Shape(
    "changelog",
    "md",
    Kind("changelog", slots={"categories": CATEGORIES, "releases": Slot([RELEASE], 1, 2)}),
    render_changelog,
    read_markdown,
)
