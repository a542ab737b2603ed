"""Finds the `moai-flow` binary, and finds or starts the hub of a data folder."""

from __future__ import annotations

import contextlib
import json
import math
import os
import shutil
import subprocess
import threading
import time

from .._core.errors import Unreachable, _log
from .endpoint import _Endpoint

# Seconds for `moai-flow open`, which itself waits 20 s for a hub to start.
_OPEN_TIMEOUT = 60.0
# One lock per process and folder, because a fork can copy a lock that another thread holds.
_FOLDER_LOCKS: dict[tuple[int, str], threading.RLock] = {}


def _find_binary() -> str:
    if named := os.environ.get("MOAI_FLOW"):
        found = shutil.which(named)
        problem = f"MOAI_FLOW is {named!r}, which is not an executable file; correct or unset it"
    else:
        found = _wheel_binary() or shutil.which("moai-flow")
        problem = "cannot find the moai-flow binary; install it on your PATH, or set MOAI_FLOW to its path"
    if found is None:
        raise FileNotFoundError(problem)
    return os.path.abspath(found)


def _wheel_binary() -> str | None:
    """The platform wheel's binary, which is not on the PATH unless its virtual environment is activated."""
    from importlib import metadata  # This import is slow, and few programs need it.

    with contextlib.suppress(metadata.PackageNotFoundError):
        for file in metadata.files("moaiflow") or []:
            if file.name == "moai-flow":
                return shutil.which(str(file.locate()))
    return None


class _FolderHub:
    """The hub of a data folder. Creating this object finds or starts the hub, and blocks until it is ready."""

    def __init__(self, folder: str | os.PathLike[str], token: str | None) -> None:
        if not os.fspath(folder):
            raise ValueError("the data folder cannot be empty; name a folder")
        self._path = os.path.realpath(os.path.expanduser(folder))
        self.token = token
        self._binary = _find_binary()
        self._checked_at = -math.inf
        self.endpoint = self._open()

    def refresh(self, failed: _Endpoint, failed_at: float) -> None:
        """Updates `endpoint` after a failed request. Concurrent callers share one check."""
        with _FOLDER_LOCKS.setdefault((os.getpid(), self._path), threading.RLock()):
            # A background request must not bring a deleted folder back.
            if self.endpoint is not failed or self._checked_at > failed_at or not os.path.isdir(self._path):
                return
            try:
                found = self._open()
                if (found.url, found.hub_id) != (failed.url, failed.hub_id):
                    self.endpoint = found
            except Unreachable as error:
                _log.warning("%s", error)
            self._checked_at = time.monotonic()

    def _open(self) -> _Endpoint:
        ignored = ("MOAI_FLOW_HUB", "MOAI_FLOW_SWARM")
        environment = {name: value for name, value in os.environ.items() if name not in ignored}
        if self.token:
            environment["MOAI_FLOW_TOKEN"] = self.token
        try:
            subprocess.run(
                [self._binary, "open", "--print", "--json", "--data", self._path], env=environment, check=True,
                stdin=subprocess.DEVNULL, capture_output=True, errors="replace", timeout=_OPEN_TIMEOUT)
            # Unlike the command's output, this file also has the hub's id.
            with open(os.path.join(self._path, "hub.json"), encoding="utf-8") as file:
                note = json.load(file)
            return _Endpoint(note["url"], note["id"])
        except subprocess.CalledProcessError as error:
            cause = (error.stderr or error.stdout).strip() or error
            raise Unreachable(f"cannot open the hub of {self._path}: {cause}") from None
        except (OSError, ValueError, KeyError, subprocess.TimeoutExpired) as error:
            raise Unreachable(f"cannot open the hub of {self._path}: {error}") from error
