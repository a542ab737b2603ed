#!/usr/bin/env python3
"""The program for tests that know only data folders: its hubs keep their swarms on servers of NATS.

`REAL` names the program, `ENGINE` the servers. Each folder has an account of its own there, and keeps it: `ACCOUNTS`
is a file that says how many are taken.
"""

import fcntl
import hashlib
import os
import pathlib
import sys


def account(folder: pathlib.Path) -> str:
    # The folder can be the system's temporary folder, where a file would outlive this run's accounts.
    mark = pathlib.Path(os.environ["ACCOUNTS"]).with_name(hashlib.sha256(bytes(folder)).hexdigest())
    if not mark.exists():
        with open(os.environ["ACCOUNTS"], "r+") as taken:
            fcntl.flock(taken, fcntl.LOCK_EX)
            number = int(taken.read())
            taken.seek(0)
            taken.write(str(number + 1))
        mark.write_text(str(number))
    return mark.read_text()


words = sys.argv[1:]
if words[0] == "serve":
    folder = pathlib.Path(words[words.index("--data") + 1]).parent
    os.environ |= {"MOAI_FLOW_NATS_USER": f"hub{account(folder)}", "MOAI_FLOW_NATS_PASSWORD": "secret"}
    words += ["--engine", os.environ["ENGINE"]]
os.execv(os.environ["REAL"], [os.environ["REAL"], *words])
