"""What the runtime needs from a worker to keep its leases while the worker is blocked."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class _LeaseKeeper:
    """The watchdog's thread calls these functions, and awaits the results of those that send requests."""

    agent: str
    lease_ms: int
    # The client's timeout in seconds.
    timeout: float
    # Returns the lease tokens, and whether a claim is in flight.
    holdings: Callable[[], tuple[list[str], bool]]
    # Lists the agent's leases at the hub.
    leases: Callable[[], Any]
    # Renews the lease with a token, within the limits `patience` and `timeout`.
    renew: Callable[[str, dict[str, float]], Any]
