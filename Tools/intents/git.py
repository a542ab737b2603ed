"""Merges a case with `git merge-file`."""

import json
import subprocess
import tempfile
from pathlib import Path

from .cases import Accepted, Case, Outcome, Refused
from .tree import Version

# Up to this status, git reports the number of conflicts. A higher status is an error.
MOST_CONFLICTS = 127


def as_text(version: Version) -> str:
    return version if isinstance(version, str) else json.dumps(version, indent=2) + "\n"


def merge(case: Case) -> Outcome:
    with tempfile.TemporaryDirectory() as folder:
        paths = [Path(folder, str(number)) for number in range(len(case.writes) + 1)]
        for path, version in zip(paths, [case.base, *case.writes], strict=True):
            path.write_bytes(as_text(version).encode())
        base, merged, *others = paths
        for other in others:
            process = subprocess.run(["git", "merge-file", merged, base, other], cwd=folder, check=False)
            if 0 < process.returncode <= MOST_CONFLICTS:
                return Refused()
            process.check_returncode()
        text = merged.read_bytes().decode()
    try:
        return Accepted(text if isinstance(case.base, str) else json.loads(text))
    except json.JSONDecodeError:
        return Accepted(text)
