"""Prints the results of a test run as one table, with the skipped tests and the command that reruns each failure.

usage: report.py FOLDER SECONDS SUITE...

It also writes the CPU time of each Python and TypeScript test to FOLDER/cpu-times.txt, with the costliest first.

Exits with 1 if a suite failed or did not run. With CI=true, a skip is a failure unless Tests/allowed-skips.txt has it.
"""

from __future__ import annotations

import collections
import os
import sys
from pathlib import Path

from suite_results import LOG, Suite, Verdict, read_suite

ALLOWED_SKIPS = Path("Tests/allowed-skips.txt")
# The number of lines shown from the end of a failed suite's log.
LOG_LINES = 150


def allowed_skips() -> set[str]:
    lines = (Path(__file__).resolve().parents[2] / ALLOWED_SKIPS).read_text().splitlines()
    return {line.split()[0] for line in lines if line.strip() and not line.startswith("#")}


def duration(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))


def print_table(suites: list[Suite], seconds: float, verdict: Verdict) -> None:
    def row(name: str, verdict: Verdict, seconds: float, parts: list[Suite]) -> tuple[object, ...]:
        tests = sum(part.tests for part in parts)
        failures = sum(len(part.failures) for part in parts)
        skips = sum(len(part.skips) for part in parts)
        cpu_seconds = sum(part.cpu_seconds for part in parts)
        return name, verdict.value, duration(seconds), duration(cpu_seconds), tests or "-", failures, skips

    rows: list[tuple[object, ...]] = [("SUITE", "RESULT", "TIME", "CPU", "TESTS", "FAILED", "SKIPPED")]
    rows += [row(suite.name, suite.verdict, suite.seconds, [suite]) for suite in suites]
    rows.append(row("total", verdict, seconds, suites))
    print()
    for cells in rows:
        print("{:<20} {:<8} {:>6} {:>6} {:>6} {:>7} {:>8}".format(*cells))


def print_section(title: str, lines: list[str]) -> None:
    if lines:
        print(f"\n{title}", *dict.fromkeys(lines), sep="\n  ")


def skip_lines(suite: Suite) -> list[str]:
    counts = collections.Counter(skip.reason for skip in suite.skips)
    return [f"{suite.name} ({count}): {reason}" for reason, count in counts.items()]


def write_cpu_times(suites: list[Suite], file: Path) -> None:
    tests = sorted(((seconds, name) for suite in suites for name, seconds in suite.test_seconds.items()), reverse=True)
    file.write_text("".join(f"{seconds:7.2f}  {name}\n" for seconds, name in tests))


def report(suites: list[Suite], seconds: float, is_ci: bool) -> Verdict:
    for suite in suites:
        if suite.verdict is Verdict.FAILED:
            print(f"\nThe end of {suite.folder / LOG}:", *suite.log.splitlines()[-LOG_LINES:], sep="\n")
    forbidden: list[str] = []
    allowed = allowed_skips()
    for suite in suites:
        if is_ci and (tests := [skip.test for skip in suite.skips if skip.test not in allowed]):
            forbidden += tests
            suite.verdict = Verdict.FAILED
            suite.failures.append(f"CI=true make check T={suite.name}")
    verdict = Verdict.PASSED if all(suite.verdict is Verdict.PASSED for suite in suites) else Verdict.FAILED
    print_table(suites, seconds, verdict)
    print_section("Skipped:", [line for suite in suites for line in skip_lines(suite)])
    print_section(f"These skips fail with CI=true, because {ALLOWED_SKIPS} does not list them:", forbidden)
    print_section("To rerun the failures:", [command for suite in suites for command in suite.failures])
    return verdict


if __name__ == "__main__":
    results = [read_suite(Path(sys.argv[1], name)) for name in sys.argv[3:]]
    write_cpu_times(results, Path(sys.argv[1], "cpu-times.txt"))
    sys.exit(report(results, float(sys.argv[2]), os.environ.get("CI") == "true") is not Verdict.PASSED)
