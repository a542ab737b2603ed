"""The records in which a synchronized copy describes its connection and its undelivered edits."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from .._core.models import JSON
from ..types import Operation
from .operations import _CopyKind


@dataclass(frozen=True)
class CopyStatus:
    """The state of a synchronized copy, from its `status` or `on_status`."""

    connected: bool
    # The edits that the hub has not decided yet.
    pending_edits: int
    # The edits that are not on disk yet. It is 0 without a store.
    unsaved_edits: int
    # Why the copy has stopped, cannot save, or waits for a valid token or for room in the swarm.
    error: Exception | None


@dataclass(frozen=True)
class UnsentEdits:
    """The edits of a copy that have no outcome. The hub may have applied those whose response was lost."""

    count: int
    # The value with and without the edits. Both are plain JSON, also for a typed copy.
    value: JSON
    confirmed: JSON


@dataclass(frozen=True)
class RefusedEdit:
    """The edits of one rejection, which a store keeps until you pass `id` to `discard_refused`."""

    id: int
    # With `outcome_unknown`, the hub may have applied the edits.
    code: str
    detail: str
    conflict_id: int | None
    # As in `EditRejected`.
    patch: list[dict[str, JSON]]
    operations: list[Operation]


@dataclass(frozen=True)
class StoreReport:
    """What `send_stored` has done with one store."""

    folder: Path
    # With these and `folder`, you can open the store's copy. They are None if the store is too damaged to tell.
    key: str | None
    type: _CopyKind | None
    # "sent": no edit is left. "refused": only `refused_edits` are left. "in_use": another copy has the store, and sends
    # its edits. "failed": see `error`. The store keeps the edits that were not sent.
    outcome: Literal["sent", "refused", "in_use", "failed"]
    # All rejections that the store keeps, including those of earlier openings.
    refused_edits: list[RefusedEdit]
    error: Exception | None


class _StatusQueue:
    """Has the current status if its reader has not seen it, so a slow reader skips some. The caller locks."""

    def __init__(self, current: Callable[[], CopyStatus]) -> None:
        self._current = current
        self._seen = current()

    def __bool__(self) -> bool:
        return self._current() != self._seen

    def take(self) -> CopyStatus | None:
        if not self:
            return None
        self._seen = self._current()
        return self._seen
