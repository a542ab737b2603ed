"""A pytest plugin that records each test's CPU time, including its fixtures and child processes.

The time is the property `cpu_seconds` in the JUnit XML file.
"""

from __future__ import annotations

import os
from collections.abc import Generator

import pytest
from process_times import tree_seconds

START = pytest.StashKey[float]()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> None:
    item.stash[START] = tree_seconds(os.getpid())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None, None, None]:
    try:
        yield
    finally:
        # An orphan takes its time with it, so the difference can be negative.
        seconds = max(0, tree_seconds(os.getpid()) - item.stash[START])
        item.user_properties.append(("cpu_seconds", f"{seconds:.2f}"))
