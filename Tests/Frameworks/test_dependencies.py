"""The extras allow no later minor version of a framework than the one that the tests use."""

import re

from harness import CLIENT, ROOT


def test_each_framework_is_bounded_by_its_tested_version():
    pins = "".join((ROOT / "Tools" / name).read_text() for name in ("requirements.txt", "coding-agents.txt"))
    extras = (CLIENT / "pyproject.toml").read_text().partition("[project.optional-dependencies]")[2].split("\n[")[0]
    requirements = re.findall(r'"([\w-]+)([^"]*)"', extras)
    assert requirements
    for name, bounds in requirements:
        major, minor = max(tuple(map(int, each)) for each in re.findall(rf"(?m)^{name}==(\d+)\.(\d+)", pins))
        assert bounds.endswith(f",<{major}.{minor + 1}"), name
