"""Remembers the value that a result's `base` names, so that a later write can tell what it has changed."""

from __future__ import annotations

import marshal
from typing import Any


class _BaseValue:
    """It keeps a snapshot, because programs change a reading's value in place. A slot hides that from `vars`."""

    __slots__ = ("_snapshot",)

    def _remember(self, value: Any) -> None:
        """Takes plain JSON, for which marshal is the fastest way to make a copy."""
        object.__setattr__(self, "_snapshot", marshal.dumps(value))

    def __getstate__(self) -> dict[str, Any]:
        # The format of marshal depends on the version of Python.
        return vars(self)


def _remembered_value(base: object) -> Any:
    """None if it is not known."""
    snapshot = getattr(base, "_snapshot", None)
    return None if snapshot is None else marshal.loads(snapshot)
