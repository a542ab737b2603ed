"""A temporary folder for tests that start background hubs."""

import pathlib
import subprocess
import tempfile


class ScratchFolder(tempfile.TemporaryDirectory):
    """Stops the hubs in the folder before it deletes the folder.

    A background hub outlives its clients and writes files while it exits, which would make the deletion fail.
    """

    def __init__(self, program):
        super().__init__()
        self.program = program

    def cleanup(self):
        try:
            for lock in list(pathlib.Path(self.name).rglob("swarms.lock")):
                command = [self.program, "stop", "--data", lock.parent]
                subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=False, timeout=120)
        finally:
            super().cleanup()
