"""The former location of `SwarmStore`. Install `moaiflow[langgraph]` and import it from `moaiflow.langgraph`."""

from pathlib import Path

import moaiflow

# The single file clients/python/moaiflow.py has no submodules, so this lets it find those of the checkout.
vars(moaiflow).setdefault("__path__", [str(Path(__file__).resolve().parents[2] / "clients/python/src/moaiflow")])

from moaiflow.langgraph import SwarmStore  # noqa: E402

__all__ = ["SwarmStore"]
