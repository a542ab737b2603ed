"""The fixtures that the package gives to a user's tests."""

import os
import subprocess
import sys

import pytest
from real_hub import eventually

USER_TESTS = """
import asyncio, os, pytest

@pytest.mark.parametrize("round", [1, 2])
def test_each_swarm_is_new(moaiflow_swarm, moaiflow_async_swarm, round):
    moaiflow_swarm.join("ann").state.increment("n")
    assert asyncio.run(moaiflow_async_swarm.state.value("n")) == 1
    assert moaiflow_swarm.hub.swarms() == ["default", moaiflow_swarm.name]

def test_last(moaiflow_url):
    %s
"""


@pytest.mark.parametrize(("last", "code"), [("pass", 0), pytest.param("os._exit(7)", 7, marks=pytest.mark.slow)])
def test_a_session_has_one_hub_and_leaves_nothing_running(tmp_path, last, code):
    (tmp_path / "test_user.py").write_text(USER_TESTS % last)
    binary = tmp_path / "moai-flow"
    binary.write_text(f'#!/bin/sh\necho $$ >>"{tmp_path}/hubs"\nexec "{os.environ["MOAI_FLOW"]}" "$@"\n')
    binary.chmod(0o755)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-Werror", "--disable-plugin-autoload", "-p", "moaiflow.pytest_plugin"],
        cwd=tmp_path, env=os.environ | {"MOAI_FLOW": str(binary), "TMPDIR": str(tmp_path)}, capture_output=True,
        text=True, timeout=120, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    (hub,) = (tmp_path / "hubs").read_text().split()
    eventually(lambda: subprocess.run(["ps", "-p", hub], capture_output=True, check=False).returncode)
    assert code or not list(tmp_path.glob("moaiflow-*"))
