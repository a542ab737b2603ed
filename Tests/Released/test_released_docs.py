"""The examples of the release's user docs work with today's hub and libraries, apart from those in breaks.py.

They run through the runners of today's docs. A page whose examples are the same today has already run there, so only
a thorough run repeats it. Swift examples are type-checked, all of them, because today's run inside the package.
"""

import json
import os
import re
import subprocess
import unittest
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest
import test_python_examples
from breaks import BREAKS, Break, Example
from releases import RELEASE, ROOT, extract, node_environment
from sampling import IS_THOROUGH
from swift_examples import swift_faults
from test_transcripts import blocks, transcript_faults, usage_faults

pytestmark = pytest.mark.real_time

BROKEN = [example for each in BREAKS for example in each.examples]
# The Python examples of these pages have runners of their own, which read the page below their module's ROOT.
PYTHON_TESTS = {
    "docs/start/PythonQuickstart.md": "test_program_tutorial.QuickstartTests",
    "docs/work/Frameworks.md": "test_guide.GuideTests.test_the_examples_print_what_their_comments_say",
    "docs/work/ShareFiles.md": "test_files_guide.FilesGuideTests.test_the_examples_print_what_their_comments_say",
}
# This page's Python is an excerpt of Examples/SupportDesk, and cannot run alone.
PYTHON_EXCERPT = "docs/operate/Logins.md"

# The text of each page, by its path in the repository.
Pages = dict[str, str]


@pytest.fixture(scope="module")
def manual(tmp_path_factory: pytest.TempPathFactory) -> Pages:
    folder = extract(tmp_path_factory.mktemp("release"), "README.md", "docs", "clients/*/README.md")
    paths = [path.relative_to(folder) for path in sorted(folder.rglob("*.md"))]
    return {
        str(path): (folder / path).read_text(encoding="utf-8")
        for path in paths if not {"internals", "changelog"} & set(path.parts)}


def code(text: str, language: str) -> list[list[str]]:
    return [[line for _, line in block] for block in blocks(text, language)]


def without(text: str, examples: list[Example]) -> str:
    """Empties the blocks of these examples, and keeps the line numbers."""
    lines = text.split("\n")
    for example in examples:
        for block in blocks(text, example.language):
            if any(example.call in line for _, line in block):
                for number, _ in block:
                    lines[number - 1] = ""
    return "\n".join(lines)


def is_unchanged(page: str, text: str, language: str) -> bool:
    today = (ROOT / page).read_text(encoding="utf-8") if (ROOT / page).exists() else ""
    # The quickstart's Python is run by its `sh` blocks, and its `text` blocks have the output.
    languages = (language, "sh", "text") if language == "python" and page in PYTHON_TESTS else (language,)
    return all(code(text, each) == code(today, each) for each in languages)


def unittest_faults(test: unittest.TestCase | unittest.TestSuite) -> list[str]:
    result = unittest.TestResult()
    unittest.TestSuite([test]).run(result)
    return [trace for _, trace in result.errors + result.failures]


def python_faults(page: str, folder: Path) -> list[str]:
    if name := PYTHON_TESTS.get(page):
        tests = unittest.defaultTestLoader.loadTestsFromName(name)
        with mock.patch(f"{name.partition('.')[0]}.ROOT", folder):
            return unittest_faults(tests)

    class PageTests(test_python_examples.PythonExampleTests):
        def run_page(self) -> None:
            self.check(test_python_examples.program(str(folder / page)))

    return [] if page == PYTHON_EXCERPT else unittest_faults(PageTests("run_page"))


def typescript_faults(pages: Pages, folder: Path) -> list[str]:
    paths = {f"page{number}": os.path.relpath(folder / page, ROOT) for number, page in enumerate(pages)}
    done = subprocess.run(
        ["node", "--test", "--test-reporter=spec", ROOT / "clients/typescript/test/package.test.js"],
        env=node_environment() | {"DOCS_PAGES": json.dumps(paths)}, capture_output=True, text=True, check=False)
    return [f"{paths}\n{done.stdout}{done.stderr}"] if done.returncode else []


def faults(language: str, pages: Pages, folder: Path) -> list[str]:
    """Runs the examples of one language. The pages are written into `folder`, for the runners that read files."""
    for page, text in pages.items():
        (folder / page).parent.mkdir(parents=True, exist_ok=True)
        (folder / page).write_text(text, encoding="utf-8")
    # The quickstart's runner also finds the client there.
    (folder / "clients/python").mkdir(parents=True, exist_ok=True)
    (folder / "clients/python/src").symlink_to(ROOT / "clients/python/src")
    if language == "swift":
        return swift_faults(pages)
    if language == "ts":
        return typescript_faults(pages, folder) if pages else []
    runners: dict[str, Callable[[str], list[str]]] = {
        "console": lambda page: transcript_faults(pages[page]),
        "sh": lambda page: usage_faults(pages[page]),
        "python": lambda page: python_faults(page, folder),
    }
    return [f"{page}: {fault}" for page in pages for fault in runners[language](page)]


@pytest.mark.sampled
@pytest.mark.parametrize("language", ["console", "sh", "python", "ts", "swift"])
def test_the_examples_work(language: str, manual: Pages, tmp_path: Path) -> None:
    pages = {page: without(text, [each for each in BROKEN if each.page == page]) for page, text in manual.items()}
    pages = {page: text for page, text in pages.items() if any(map(any, code(text, language)))}
    assert pages
    if language != "swift" and not IS_THOROUGH:
        pages = {page: text for page, text in pages.items() if not is_unchanged(page, text, language)}
    if found := faults(language, pages, tmp_path):
        pytest.fail("\n\n".join(found), pytrace=False)


@pytest.mark.parametrize("example", BROKEN, ids=lambda example: f"{example.language}-{example.call}")
def test_a_listed_example_fails(example: Example, manual: Pages, tmp_path: Path) -> None:
    others = [each for each in BROKEN if each.page == example.page and each != example]
    found = faults(example.language, {example.page: without(manual[example.page], others)}, tmp_path)
    assert example.call in "".join(found).lower(), found or "the example works, so remove it from breaks.py"


@pytest.mark.parametrize("listed", BREAKS, ids=lambda listed: listed.words[0].strip("`"))
def test_the_changelog_has_the_upgrade_step(listed: Break, tmp_path: Path) -> None:
    released = (extract(tmp_path, "CHANGELOG.md") / "CHANGELOG.md").read_text(encoding="utf-8")
    heading = re.findall(r"^## \d.*\n", released, re.MULTILINE)[0]
    since = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").partition(heading)[0]
    items = [" ".join(item.lower().split()) for item in re.split(r"\n(?=\n|[*|-] )", since)]
    has_step = any(all(word.lower() in item for word in listed.words) for item in items)
    assert has_step, f"no item of the changelog since {RELEASE} has all of {listed.words}"
