"""The data of a synchronized copy: the value that the hub has confirmed, and the edits on top of it."""

from __future__ import annotations

import collections
import datetime
import itertools
from dataclasses import dataclass
from typing import Generic, TypeVar

from ._encoding import _encode_json
from ._errors import EditRejected, HubError
from ._frozen import _READ_ONLY, _freeze, _thaw
from ._models import JSON, Batch
from ._operations import _absent_value, _apply
from .types import CRDTType, Operation

_Value = TypeVar("_Value")

_MAX_UNSENT_EDITS = 10_000
_MAX_UPLOAD_EDITS = 100
_MAX_UPLOAD_BYTES = 1 << 20
_MAX_OTHER_REJECTIONS = 100


class Draft(Generic[_Value]):
    """The editable value within `with copy.edit() as draft`. It becomes read-only when the block ends."""

    __slots__ = ("_is_open", "_value")

    def __init__(self, value: _Value) -> None:
        self._value: _Value = _thaw(value)
        self._is_open = True

    @property
    def value(self) -> _Value:
        return self._value

    @value.setter
    def value(self, value: _Value) -> None:
        if not self._is_open:
            raise AttributeError(_READ_ONLY)
        self._value = value

    def _close(self, frozen: _Value) -> None:
        self._value = frozen
        self._is_open = False


@dataclass(frozen=True)
class _Edit:
    operations: list[Operation]
    # The cursor at which the draft began.
    base: str | None
    timestamp: datetime.datetime


@dataclass(frozen=True)
class _Progress:
    """A number of exchanges, and a number of edits, both counted since the copy was opened."""

    exchanges: int
    edits: int


class _EditLog:
    """An edit is unsent, then delivered, and then confirmed by a download that includes it. The caller locks."""

    def __init__(self, key: str, kind: CRDTType) -> None:
        self._key = key
        self._kind: CRDTType = kind
        self._confirmed = _freeze(_absent_value(kind))
        self._delivered_count = 0
        self._started_exchanges = 0
        self._rejection: EditRejected | None = None
        self.unsent: collections.deque[_Edit] = collections.deque()
        # The confirmed value with all delivered and unsent edits.
        self.shown = self._confirmed
        self.cursor: str | None = None
        self.progress = _Progress(0, 0)

    def add(self, edit: _Edit) -> None:
        if len(self.unsent) >= _MAX_UNSENT_EDITS:
            raise RuntimeError(f"the copy of {self._key} has {_MAX_UNSENT_EDITS} unsent edits; call flush() first")
        self.shown = _freeze(_apply(self._kind, self.shown, edit.operations))
        self.unsent.append(edit)

    def goal(self) -> _Progress:
        """The progress that a new flush must wait for."""
        return _Progress(self._started_exchanges + 1, self._delivered_count + len(self.unsent))

    def has_reached(self, goal: _Progress) -> bool:
        return self.progress.exchanges >= goal.exchanges and self.progress.edits >= goal.edits

    def start_exchange(self) -> list[_Edit]:
        """Returns the next batch to upload."""
        self._started_exchanges += 1
        batch: list[_Edit] = []
        size = 0
        for edit in itertools.islice(self.unsent, _MAX_UPLOAD_EDITS):
            size += len(_encode_json(edit.operations))
            if batch and size > _MAX_UPLOAD_BYTES:
                break
            batch.append(edit)
        return batch

    def deliver(self, rejection: EditRejected | None) -> None:
        """Records the outcome of the oldest unsent edit, which stays in the shown value until `confirm`."""
        self.unsent.popleft()
        self._delivered_count += 1
        if self._rejection is None:
            self._rejection = rejection
        elif rejection is not None and len(self._rejection.others) < _MAX_OTHER_REJECTIONS:
            self._rejection.others.append(rejection)

    def take_rejection(self) -> EditRejected | None:
        rejection = self._rejection
        self._rejection = None
        return rejection

    def confirm(self, batch: Batch) -> None:
        """Ends an exchange. The changes must include every delivered edit, and no unsent edit."""
        self._confirmed = _freeze(self._value_after(batch))
        operations = [operation for edit in self.unsent for operation in edit.operations]
        self.shown = _freeze(_apply(self._kind, self._confirmed, operations))
        self.cursor = batch.cursor
        self.progress = _Progress(self._started_exchanges, self._delivered_count)

    def _value_after(self, batch: Batch) -> JSON:
        value = _absent_value(self._kind) if batch.snapshot else self._confirmed
        change = next((change for change in batch.changes if change.key == self._key), None)
        if change is None:
            return value
        if change.deleted:
            return _absent_value(self._kind)
        if change.type != self._kind:
            detail = f"{self._key} is a {change.type}, not a {self._kind}; open a copy with that type"
            raise HubError(409, {"code": "type_mismatch", "detail": detail})
        return change.value if change.ops is None else _apply(self._kind, value, change.ops)
