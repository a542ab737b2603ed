"""The environment of all Python tests."""

import gc
import os
import shlex
import sys
from pathlib import Path

import pytest

# Without cached bytecode, each worker and each program that a test starts would compile the client again.
sys.dont_write_bytecode = False

ROOT = Path(__file__).resolve().parent

for variable, product in [("MOAI_FLOW", "moai-flow"), ("SCENARIO_SWIFT_DRIVER", "scenario-driver")]:
    os.environ[variable] = os.path.abspath(os.environ.get(variable, ROOT / ".build/debug" / product))
Path(os.environ.setdefault("PAGE_PICTURES", str(ROOT / ".build/page"))).mkdir(parents=True, exist_ok=True)
# For the programs that tests start.
os.environ["PATH"] = f"{ROOT / '.build-python/base'}{os.pathsep}{os.environ['PATH']}"
os.environ["PYTHONPATH"] = os.pathsep.join(
    str(ROOT / folder) for folder in ("clients/python/src", "clients/python/tests", "Examples/Python", "Tests/Support")
)
# Node would parse these certificates at each start, which triples its time. The tests reach only their own servers.
os.environ.pop("NODE_EXTRA_CA_CERTS", None)
# The Claude Agent SDK is installed there without its dependencies, which .build-python has.
sys.path += map(str, ROOT.glob(".build-coding-agents/lib/python*/site-packages"))

# Variables that change what a test does, so that a rerun needs them too.
SETTINGS = ("TEST_PYTHON", "RUNNER_TASKS", "RUNNER_KILLS", "RUNNER_SEED")


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Hides the imported modules and the collected tests from the garbage collector, which would keep scanning them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_itemcollected(item):
    settings = [f"{name}={shlex.quote(os.environ[name])}" for name in SETTINGS if name in os.environ]
    item.user_properties.append(("rerun", " ".join([*settings, "Tools/pytest", shlex.quote(item.nodeid)])))
