"""Writes the sample `too-deep`: a swarm in which release 9dea53e0 stored values of 65 levels.

That release cannot read these entries again. Later releases refuse the writes, so the script needs that release.

    PYTHONPATH=clients/python/src:clients/python/tests:Tests/Support MOAI_FLOW=PROGRAM \\
      python3 Tests/Released/deep_sample.py Tests/Released/too-deep
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import random
import shutil
import sqlite3
import subprocess
import sys
from typing import Any

from limit_caller import DEPTH, Caller, Refused
from limit_depths import copy_operation, keep_conflict, title_and_append
from real_hub import RealHub

KEYS = ("other", "map", "register", "settled", "put", "add")


def damage(port: int) -> dict[str, Any]:
    """Returns the values that the hub showed, and the IDs of the kept writes."""
    callers = {key: Caller(port, "default", key, random.Random(key)) for key in KEYS}
    callers["other"].merge(merge="important")
    for crdt_type in ("map", "register"):
        caller = callers[crdt_type]
        first = caller.merge(merge={"title": "old"}, crdt_type=crdt_type)
        caller.merge(edits=[{"op": "append", "path": "/a" * DEPTH, "value": 1}])
        caller.merge(edits=[{"op": "append", "path": "/a" * DEPTH, "value": 2}])
        caller.merge(edits=[{"op": "append", "path": "/log", "value": "later"}])
        caller.merge(merge={"title": "bob's"}, base=first["base"], agent_id="bob")
        # The hub keeps this write. It cannot rewind, because that reads the journal.
        with contextlib.suppress(Refused):
            caller.merge(merge={"title": "old", "a": 1}, base=first["base"], agent_id="cid")
    settled = callers["settled"]
    conflict = keep_conflict(settled, "map", title_and_append(settled, DEPTH + 1))
    settled.post(f"conflicts/{conflict}/settle", prefer="written")
    for operation in ("put", "add"):
        copy_operation(operation, callers[operation], DEPTH + 1)
    callers["other"].merge(edits=[{"op": "append", "path": "", "value": ", and written later"}])
    kept = [conflict["id"] for conflict in settled.send("GET", "conflicts")["conflicts"]]
    return {"values": {key: caller.read()["value"] for key, caller in callers.items()}, "conflicts": kept}


def main() -> None:
    folder = pathlib.Path(sys.argv[1])
    for name, end in (("killed", RealHub.kill), ("stopped", RealHub.stop)):
        with contextlib.closing(RealHub()) as hub:
            data = pathlib.Path(hub.folder.name, "data")
            (folder / name).mkdir(parents=True)
            (folder / "shown.json").write_text(json.dumps(damage(hub.port), separators=(",", ":")) + "\n")
            if name == "killed":
                backup = [os.environ["MOAI_FLOW"], "backup", str(folder / "backup.sqlite"), "--data", str(data)]
                subprocess.run(backup, check=True)
            end(hub)
            # Moves SQLite's log into the database. It does not add a checkpoint of the swarm.
            with contextlib.closing(sqlite3.connect(data / "swarms.sqlite")) as database:
                database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            shutil.copy(data / "swarms.sqlite", folder / name)


if __name__ == "__main__":
    main()
