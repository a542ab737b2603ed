"""Reads what a suite left in its results folder: its exit status, its log and any JUnit XML files."""

from __future__ import annotations

import dataclasses
import enum
import json
import re
import shlex
from pathlib import Path
from xml.etree import ElementTree

LOG = "log"
STATUS = "status.json"
# Node's JUnit XML has no properties, so the TypeScript tests record their CPU times here.
CPU_TIMES = "cpu-times.jsonl"
# How a script without JUnit XML reports a check that it could not make.
SKIP_LINE = re.compile(r"^SKIPPED: (.*)$", re.MULTILINE)


class Verdict(enum.Enum):
    PASSED = "passed"
    FAILED = "FAILED"
    NOT_RUN = "NOT RUN"


@dataclasses.dataclass(frozen=True)
class Skip:
    test: str
    reason: str


@dataclasses.dataclass
class Suite:
    folder: Path
    verdict: Verdict = Verdict.NOT_RUN
    seconds: float = 0
    cpu_seconds: float = 0
    fingerprint: str | None = None
    log: str = ""
    tests: int = 0
    # The command that reruns each failed test.
    failures: list[str] = dataclasses.field(default_factory=list)
    skips: list[Skip] = dataclasses.field(default_factory=list)
    # The CPU seconds of each test that has recorded them.
    test_seconds: dict[str, float] = dataclasses.field(default_factory=dict)

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def command(self) -> str:
        return f"make {self.name}"


def read_suite(folder: Path) -> Suite:
    suite = Suite(folder)
    if not (folder / STATUS).exists():
        return suite
    status = json.loads((folder / STATUS).read_text())
    suite.seconds = status["seconds"]
    suite.cpu_seconds = status.get("cpu_seconds", 0)
    suite.fingerprint = status.get("fingerprint")
    suite.log = (folder / LOG).read_text(errors="replace")
    suite.skips = [Skip(suite.name, reason) for reason in SKIP_LINE.findall(suite.log)]
    for file in sorted(folder.glob("*.xml")):
        add_cases(file, suite)
    if (folder / CPU_TIMES).exists():
        records = map(json.loads, (folder / CPU_TIMES).read_bytes().splitlines())
        suite.test_seconds |= {record["name"]: record["seconds"] for record in records}
    if status["status"] != 0 and not suite.failures:
        suite.failures.append(suite.command)
    suite.verdict = Verdict.FAILED if suite.failures else Verdict.PASSED
    return suite


def add_cases(file: Path, suite: Suite) -> None:
    try:
        cases = ElementTree.parse(file).iter("testcase")
    except ElementTree.ParseError:
        # The test process crashed before it finished the file.
        suite.failures.append(suite.command)
        return
    for case in cases:
        suite.tests += 1
        name = f"{case.get('classname')}.{case.get('name')}"
        if (seconds := case.find("properties/property[@name='cpu_seconds']")) is not None:
            suite.test_seconds[name] = float(seconds.attrib["value"])
        if case.find("failure") is not None or case.find("error") is not None:
            suite.failures.append(rerun_command(case, file) or suite.command)
        for skip in case.iter("skipped"):
            reason = (skip.get("message") or skip.text or "no reason was given").removeprefix("SKIPPED: ")
            suite.skips.append(Skip(name, reason))


def rerun_command(case: ElementTree.Element, file: Path) -> str | None:
    """conftest.py stores the command as a property. Tools/swift-tests stores its start beside the XML file."""
    if (stored := case.find("properties/property[@name='rerun']")) is not None:
        return stored.get("value")
    if (start := file.with_suffix(".rerun")).exists():
        function = case.get("name", "").partition("(")[0]
        pattern = f"{case.get('classname')}.{function}\\("
        return f"{start.read_text().strip()} --filter {shlex.quote(pattern)}"
    return None
