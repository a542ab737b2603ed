"""Recognizes a request that was refused because the hub is older than the client."""

from __future__ import annotations

import re

from .._core.errors import HubError
from .._core.models import JSON
from .._core.release import __version__

# The most seconds that a refused call waits for the hub's version. After that, it raises the hub's own error.
_VERSION_TIMEOUT = 5.0
_MINOR_VERSION = re.compile(r"([0-9]{1,9})\.([0-9]{1,9})\b")


def _is_not_understood(error: HubError) -> bool:
    """Whether the hub has refused a route, a method, a field or a parameter."""
    return error.code in ("not_found", "invalid") or error.status == 405


def _minor_version(version: JSON) -> tuple[int, ...]:
    """The major and minor number of a version such as "1.2.3". Empty for anything that is not a version."""
    match = _MINOR_VERSION.match(version) if isinstance(version, str) else None
    return tuple(map(int, match.groups())) if match else ()


def _is_older_than_client(version: str) -> bool:
    return _minor_version(version) < _minor_version(__version__)


def _upgrade_error(error: HubError, version: str) -> HubError:
    detail = f"the hub runs MoaiFlow {version}, but this client is {__version__}; upgrade the hub"
    return HubError(error.status, error.problem | {"detail": detail}, error.request)
