"""Checks relative links and anchors in all tracked Markdown, and the docs/ paths that other tracked files name.

    Tools/pytest Tests/Docs/test_links.py

DOCS_PAGE=docs/work/Tasks.md limits the run to one file. The samples in Tests/Released are not checked.
"""

from __future__ import annotations

import collections
import os
import re
import subprocess
import unittest
import urllib.parse
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INLINE_LINK = re.compile(r"\]\(\s*<?([^\s)>]+)>?(?:\s+\"[^\"]*\")?\s*\)")
OTHER_LINK = re.compile(r"(?:^ {0,3}\[[^\]^]+\]: +|\b(?:src|href)=\")([^\s\"]+)", re.MULTILINE)
# Pages of the manual are capitalized or numbered. Tests use lower-case names for the files of imaginary projects.
MANUAL_PATH = re.compile(r"(?<![\w/.-])(docs/(?:[a-z-]+/)*(?!README)[A-Z0-9][\w-]*\.md(?:#[\w-]+)?)")


def tracked() -> list[Path]:
    if chosen := os.environ.get("DOCS_PAGE"):
        return [(ROOT / chosen).resolve(strict=True)]
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=True, timeout=60)
    names = [name for name in listed.stdout.split("\0") if not name.startswith("Tests/Released/")]
    return [ROOT / name for name in names if (ROOT / name).is_file()]


def blanked(found: re.Match[str]) -> str:
    return "\n" * found[0].count("\n")


def without_code_blocks(text: str) -> str:
    """Keeps the line numbers."""
    return re.sub(r"^ *(`{3,})[^`\n]*\n.*?^ *\1 *$", blanked, text, flags=re.MULTILINE | re.DOTALL)


def anchors(text: str) -> set[str]:
    """The anchors that GitHub gives to a page."""
    text = without_code_blocks(text)
    found, seen = set(re.findall(r"<a (?:id|name)=\"([^\"]+)\"", text)), collections.Counter()
    for heading in re.findall(r"^#{1,6} +(.*?)[ #]*$", text, re.MULTILINE):
        anchor = re.sub(r"[^\w -]", "", INLINE_LINK.sub("", heading).lower()).replace(" ", "-")
        found.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
        seen[anchor] += 1
    return found


def matches(pattern: re.Pattern[str], text: str) -> Iterator[tuple[int, str]]:
    for found in pattern.finditer(text):
        yield text.count("\n", 0, found.start(1)) + 1, found[1]


def relative_links(text: str) -> list[tuple[int, str]]:
    text = re.sub(r"(`+)(?:(?!\n\n).)+?\1", blanked, without_code_blocks(text), flags=re.DOTALL)
    links = [*matches(INLINE_LINK, text), *matches(OTHER_LINK, text)]
    return [(line, link) for line, link in links if not re.match(r"[a-z][a-z+.-]*:|//", link)]


def fault(link: str, page: Path) -> str | None:
    name, _, anchor = urllib.parse.unquote(link).partition("#")
    target = page.parent / name if name else page
    if not target.exists():
        return "no such file"
    if anchor and target.suffix == ".md" and anchor not in anchors(target.read_text(encoding="utf-8")):
        return "no such heading"
    return None


class LinkTests(unittest.TestCase):
    def check(self, links: Iterator[tuple[Path, int, str, Path]]) -> None:
        faults = [
            f"{os.path.relpath(file, ROOT)}:{line}: {link}: {reason}"
            for file, line, link, base in links if (reason := fault(link, base))]
        if faults:
            self.fail("\n" + "\n".join(faults))

    def test_relative_links_lead_somewhere(self) -> None:
        self.check(
            (page, line, link, page)
            for page in tracked() if page.suffix == ".md"
            for line, link in relative_links(page.read_text(encoding="utf-8")))

    def test_pages_named_in_sources_tools_and_tests_exist(self) -> None:
        self.check(
            (file, line, path, ROOT / "README.md")
            for file in tracked()
            for line, path in matches(MANUAL_PATH, file.read_text(encoding="utf-8", errors="replace")))

    def test_an_index_lists_each_section_and_each_page(self) -> None:
        docs = ROOT / "docs"
        sections = [path for path in docs.iterdir() if path.is_dir() and path.name != "internals"]
        contents = {docs: [section / "README.md" for section in sections]}
        contents |= {section: list(section.glob("*.md")) for section in sections}
        for folder, pages in contents.items():
            index = folder / "README.md"
            listed = {folder / link for _, link in relative_links(index.read_text(encoding="utf-8"))}
            self.assertEqual(set(pages) - listed - {index}, set(), f"add these pages to {index}")

    def test_links_are_found_in_prose_but_not_in_code(self) -> None:
        text = "[a](A.md#b) `[c](C.md)` [`d`](D.md)\n```\n[e](E.md)\n```\n[f](https://example.org)\n[g]: G.md"
        self.assertEqual(relative_links(text), [(1, "A.md#b"), (1, "D.md"), (6, "G.md")])

    def test_anchors_follow_github(self) -> None:
        text = "# `tasks add`, again\n```\n# comment\n```\n## [A](B.md) c_d\n## A c_d"
        self.assertEqual(anchors(text), {"tasks-add-again", "a-c_d", "a-c_d-1"})

    def test_missing_files_and_headings_are_faults(self) -> None:
        faults = [fault(link, ROOT / "README.md") for link in ("LICENSE", "Missing.md", "#missing-heading")]
        self.assertEqual(faults, [None, "no such file", "no such heading"])
