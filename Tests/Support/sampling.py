"""Shortens random searches in `make test`, as `sample` does for the Swift tests."""

import os

IS_THOROUGH = "MOAI_FLOW_THOROUGH" in os.environ


def sample(seeds):
    """Returns the first quarter of a range of seeds, or all of them in a thorough run."""
    return seeds if IS_THOROUGH else seeds[: (len(seeds) + 3) // 4]
