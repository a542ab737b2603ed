"""Runs cases through one way of merging, and collects the verdicts."""

import functools
import json
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from .cases import Accepted, Case, Outcome, Verdict, generate
from .hub import HubWriters
from .tree import Shape, Version

# Several ways merge the same cases.
cached_case = functools.cache(generate)


@dataclass(frozen=True)
class Trial:
    case: Case
    outcome: Outcome
    verdict: Verdict

    def describe(self) -> str:
        versions = {"base": self.case.base}
        versions |= {f"writer {number}": version for number, version in enumerate(self.case.writes, 1)}
        versions["meant"] = self.case.meant or "(a conflict)\n"
        versions["result"] = self.outcome.value if isinstance(self.outcome, Accepted) else "(refused)\n"
        sections = [f"--- {label}\n{display(version)}" for label, version in versions.items()]
        return f"=== {self.case.name}: {self.verdict.value}\n{''.join(sections)}"


def display(version: Version) -> str:
    if isinstance(version, str):
        return version.replace("\r", "\\r")
    return json.dumps(version, indent=2, sort_keys=True) + "\n"


@dataclass(frozen=True)
class Way:
    name: str
    merge: Callable[[Case], Outcome]
    writers: int = 2
    # Copies keep both of two equal insertions, so a key that both writers add has no intended result there.
    skips_equal_additions: bool = False

    def run(self, shape: Shape, seeds: Iterable[int]) -> Iterator[Trial]:
        for seed in seeds:
            case = cached_case(shape, seed, self.writers)
            if not (self.skips_equal_additions and case.intent.has_equal_additions):
                outcome = self.merge(case)
                yield Trial(case, outcome, case.judge(outcome))


def hub_ways(writers: HubWriters) -> dict[str, Way]:
    return {
        "merge": Way("MoaiFlow, `state.merge`", writers.merge),
        "merge-3": Way("MoaiFlow, `state.merge`, three writers", writers.merge, writers=3),
        "copies": Way("MoaiFlow, copies", writers.edit_copies, skips_equal_additions=True),
    }


def count_verdicts(trials: Iterable[Trial]) -> Counter[Verdict]:
    return Counter(trial.verdict for trial in trials)
