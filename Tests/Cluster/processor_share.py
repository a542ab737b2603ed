"""Lets a process have only a part of a core, as if it ran on a smaller machine."""

import contextlib
import os
import pathlib
import unittest

# The time in which it gets its part, in microseconds. The system's usual 100 ms would be a long wait.
PERIOD = 10_000


class ProcessorShare:
    """`share`: hundredths of one core. Who may not make control groups skips the test."""

    def __init__(self, process: int, share: int) -> None:
        root, quota = pathlib.Path("/sys/fs/cgroup"), PERIOD * share // 100
        is_old = (root / "cpu").is_dir()
        self.group = (root / "cpu" if is_old else root) / f"moai-{os.getpid()}-{process}"
        settings = (
            {"cpu.cfs_period_us": PERIOD, "cpu.cfs_quota_us": quota} if is_old else {"cpu.max": f"{quota} {PERIOD}"})
        try:
            self.group.mkdir()
            for name, value in settings.items():
                (self.group / name).write_text(str(value))
            (self.group / "cgroup.procs").write_text(str(process))
        except OSError as error:
            if self.group.is_dir():
                self.group.rmdir()
            raise unittest.SkipTest(f"SKIPPED: no process can be given a part of a core here: {error}") from error
        self.process = process

    def close(self) -> None:
        """Lets it have all it wants."""
        with contextlib.suppress(ProcessLookupError):
            (self.group.parent / "cgroup.procs").write_text(str(self.process))
        self.group.rmdir()
