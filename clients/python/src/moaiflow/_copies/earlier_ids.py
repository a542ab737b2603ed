"""The IDs under which a stored copy sends the edits of earlier openings (docs/internals/CopyProtocol.md, "Stores")."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from .._core.models import JSON
from .operations import _element_identity
from .pending_edits import _PendingEdit

_RESTORED_DETAIL = (
    "the store was restored from an older state, and the hub no longer knows whether it has accepted this edit; check "
    "the value, and edit again if necessary")


@dataclass
class _EarlierID:
    id: str
    last_edit: int

    def order_later_edits(self, decided: list[_PendingEdit], pending: Iterable[_PendingEdit], cursor: str) -> None:
        """Keeps the hub from taking the operations of later IDs as concurrent with the decided ones."""
        if changed := {part for edit in decided for part in _operated_parts(edit)}:
            for edit in pending:
                if edit.number > self.last_edit and not changed.isdisjoint(_operated_parts(edit)):
                    edit.base = cursor


def _widened_rejection(update: dict[str, JSON], oldest_edit: int, seen_revision: int) -> dict[str, JSON] | None:
    """The update's rejection. For a restored store, it includes the edits whose rejections the hub has forgotten."""
    rejection: dict[str, JSON] | None = update.get("rejection")
    if rejection and update.get("earlier_rejection", 0) > seen_revision and oldest_edit < rejection["first"]:
        return {"first": oldest_edit, "n": rejection["n"], "code": "outcome_unknown", "detail": _RESTORED_DETAIL}
    return rejection


def _operated_parts(edit: _PendingEdit) -> list[object]:
    """The elements or fields that the edit changes, with None for a register."""
    return [
        _element_identity(operation["element"]) if "element" in operation else operation.get("field")
        for operation in edit.operations if operation["op"] != "increment"]
