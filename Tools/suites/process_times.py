"""Measures the CPU time of a process together with all its descendants."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path


def tree_seconds(pid: int) -> float:
    """Counts running descendants, and ended ones that their parent has waited for. Returns 0 without Linux's /proc."""
    seconds = 0.0
    # A process or a thread can end between two reads.
    with contextlib.suppress(OSError):
        # The fields after the name include the user and system time of the process and of its ended children.
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        seconds = sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                seconds += sum(tree_seconds(int(child)) for child in (thread / "children").read_text().split())
    return seconds
