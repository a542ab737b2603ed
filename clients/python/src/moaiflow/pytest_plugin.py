"""Fixtures that pytest loads once the package is installed: one temporary hub per session, and a swarm per test."""

from __future__ import annotations

import os
import selectors
import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from . import AsyncHub, AsyncSwarm, Hub, Swarm
from ._http.folder import _OPEN_TIMEOUT, _find_binary

# Runs a command until its input has a line or ends. So the hub exits even if pytest is killed.
_SUPERVISOR = '"$@" & exec >&-; read -r line; kill -KILL $!; wait'


@pytest.fixture(scope="session")
def moaiflow_url() -> Iterator[str]:
    """The address of a temporary hub. The hub and its data are removed at the end of the session."""
    # The developer's own settings could point the hub at real data.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MOAI_FLOW_")}
    with tempfile.TemporaryDirectory(prefix="moaiflow-") as folder:
        log = Path(folder, "hub.log")
        command = ["/bin/sh", "-c", _SUPERVISOR, "sh", _find_binary(), "serve", "--data", "data", "--port", "0"]
        with log.open("w") as errors:
            supervisor = subprocess.Popen(
                command, cwd=folder, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                text=True, start_new_session=True)
        try:
            assert supervisor.stdout is not None
            with selectors.DefaultSelector() as selector:
                selector.register(supervisor.stdout, selectors.EVENT_READ)
                line = supervisor.stdout.readline() if selector.select(_OPEN_TIMEOUT) else ""
            if not line.startswith("listening on "):
                pytest.fail(f"the temporary hub did not start: {log.read_text()}", pytrace=False)
            yield line.split()[-1]
        finally:
            supervisor.communicate("\n", timeout=_OPEN_TIMEOUT)


@pytest.fixture
def moaiflow_swarm(moaiflow_url: str) -> Iterator[Swarm]:
    """A new, empty swarm. After the test, its client's workers and copies stop, and the swarm is deleted."""
    name = f"test-{uuid.uuid4().hex}"
    with Hub(moaiflow_url) as owner:
        owner.create_swarm(name)
        try:
            with Hub(moaiflow_url) as hub:
                yield hub.swarm(name)
                hub.end_waits()
        finally:
            if name in owner.swarms():
                owner.delete_swarm(name)


@pytest.fixture
def moaiflow_async_swarm(moaiflow_url: str, moaiflow_swarm: Swarm) -> Iterator[AsyncSwarm]:
    """The same swarm as `moaiflow_swarm`, for asyncio. Its connections close with the test's event loop."""
    hub = AsyncHub(moaiflow_url)
    yield hub.swarm(moaiflow_swarm.name)
    hub.end_waits()
