"""A pytest plugin that starts the tests with the marker `lengthy` first, spread over the workers."""

import os

import pytest


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """With `--dist worksteal`, each worker starts with one consecutive part of the tests."""
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    lengthy = [item for item in items if item.get_closest_marker("lengthy")]
    others = [item for item in items if not item.get_closest_marker("lengthy")]
    ordered: list[pytest.Item] = []
    for worker in range(workers):
        first = lengthy[worker::workers]
        room = max(0, (len(items) - len(ordered)) // (workers - worker) - len(first))
        ordered += first + others[:room]
        del others[:room]
    items[:] = ordered
