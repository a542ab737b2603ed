"""One copy's side of the protocol (docs/internals/CopyProtocol.md). It has no I/O and no clock. The caller locks."""

from __future__ import annotations

import collections
import functools
import math
from dataclasses import dataclass, field

from .._core.errors import EditRejected, HubError, Unreachable, _is_transient
from .._core.frozen import _ABSENT, _freeze
from .._core.models import JSON
from .._diffs.patches import _diff, _patched, _PatchMisfit, _Step
from ..types import CombinedChange
from .earlier_ids import _EarlierID, _widened_rejection
from .edit_requests import _next_edits
from .edits import _EditLog
from .operations import _CopyKind
from .pending_edits import _PendingEdit
from .text_editor import _TextEditor

_MAX_SYNC_REQUESTS = 1000
# The seconds between the requests of a run, in which its edits gather.
_RUN_PAUSE = 0.015
# The statuses for a body that the hub does not read, for example because a value is nested too deeply.
_UNREADABLE = (400, 413, 422)


class _MustReconnect(Exception):
    """The copy cannot continue on its stream."""


@dataclass(eq=False)
class _Flush:
    # The number of the last edit that it waits for.
    edit: int
    # The revision that it waits for, once the hub has responded.
    revision: int | None = None
    is_complete: bool = False


@dataclass
class _EditRequest:
    """The body has no `agent_id`. A request without edits serves `flushes`."""

    body: dict[str, JSON]
    # The number of times that the copy had been opened. A response is outdated after a further opening.
    opening: int
    flushes: list[_Flush] = field(default_factory=list)


@dataclass
class _Effects:
    """The effects of an update or a failed request."""

    patch: list[_Step] = field(default_factory=list)
    decided: list[_PendingEdit] = field(default_factory=list)
    lost: list[JSON] = field(default_factory=list)
    combined: list[CombinedChange] = field(default_factory=list)

    @functools.cached_property
    def rejections(self) -> dict[int, EditRejected]:
        return {edit.number: edit.rejection for edit in self.decided if edit.rejection is not None}


class _CopyState:
    def __init__(self, key: str, kind: _CopyKind) -> None:
        self._key = key
        self._kind: _CopyKind = kind
        self.edits = _EditLog(key, kind)
        self.texts = _TextEditor(key, self.edits)
        # A stored copy is open under the first of these IDs, until none is left.
        self.earlier_ids: collections.deque[_EarlierID] = collections.deque()
        # The revision of the last update under the current ID.
        self.seen_revision = 0
        # The number of the last outcome that the store has, or None without a store.
        self._saved_decided: int | None = None
        # Whether the current stream has opened the copy.
        self.is_open = False
        self._openings = 0
        self._needs_whole = False
        self._has_stale_base = False
        # The numbers of the last edit that was sent, that the hub has, and that must be sent alone.
        self._sent = 0
        self._accepted = 0
        self._alone_until = 0
        # The time of the latest request, and the number of the last edit that a caller or a full sync has waited for.
        self._sent_at = -math.inf
        self._awaited = 0
        self._flushes: list[_Flush] = []
        # The newest edit at the time of each sync request, and the requests that await a confirmation.
        self._sync_edits: dict[str, int] = {}
        self._unconfirmed: dict[str, int] = {}

    # The store

    def resume(self, earlier_ids: list[_EarlierID], sent: int) -> None:
        self.earlier_ids.extend(earlier_ids)
        self.note_saved(decided=self.edits.decided, sent=sent)

    @property
    def sent_after_save(self) -> int:
        """An open copy's edits count as sent once they are saved, which spares each request a second flush to disk."""
        return max(self._sent, self._last_of_id) if self.is_open else self._sent

    def note_saved(self, *, decided: int, sent: int) -> None:
        self._saved_decided = decided
        self._sent = sent

    def leave_finished_id(self) -> bool:
        """Returns whether the copy must now be opened under its next ID."""
        if not self.earlier_ids or self.edits.decided < self._last_of_id:
            return False
        self.earlier_ids.popleft()
        self.seen_revision = 0
        self.disconnect()
        return True

    @property
    def _last_of_id(self) -> int:
        return self.earlier_ids[0].last_edit if self.earlier_ids else self.edits.newest

    @property
    def _last_sendable(self) -> int:
        if self._saved_decided is None:
            return self.edits.newest
        return min(self._sent, self._last_of_id) if self._saved_decided == self.edits.decided else 0

    # The stream

    def disconnect(self) -> None:
        self.is_open = False
        self._sync_edits.clear()
        self._unconfirmed.clear()

    def open_entry(self) -> dict[str, JSON]:
        """The copy's item in an open request, without its ID and key."""
        entry: dict[str, JSON] = {}
        if self.edits.cursor is not None:
            entry["cursor"] = self.edits.cursor
        if self._needs_whole:
            entry["whole"] = True
        if self._sent > self.edits.decided:
            entry["sent"] = min(self._sent, self._last_of_id)
        return entry

    def receive_update(self, update: dict[str, JSON], now: float) -> _Effects:
        """Raises _MustReconnect if the patch does not fit, and HubError if the key has another type."""
        self._check_type(update.get("crdt_type"))
        edits = self.edits
        patch = _freeze(update["patch"])
        parts = [] if update.get("reset") else _exact_parts(update)
        try:
            steps = [step for part, _ in parts for step in part] if parts else patch
            confirmed = _patched(_ABSENT if update.get("reset") else edits.confirmed, steps)
        except _PatchMisfit:
            self._needs_whole = True
            self.is_open = False
            raise _MustReconnect(f"a change of {self._key} does not fit its copy") from None
        if policy := update.get("policy"):
            edits.policy.update(policy)
        if update.get("opened"):
            self._open()
        rejection = update.get("rejection")
        if self.earlier_ids:
            rejection = _widened_rejection(update, edits.decided + 1, self.seen_revision)
        effects = _Effects(patch, [], update.get("lost", []), update.get("combined", []))
        for index, (part, decided) in enumerate(parts, 1):
            value = confirmed if index == len(parts) else _patched(edits.confirmed, part)
            effects.decided += edits.advance(value, min(decided, self._last_of_id), rejection, part, now)
        rest = [] if parts else patch
        if update.get("reset"):
            effects.patch = _freeze(_diff(edits.confirmed, confirmed))
            rest = None
        decided = min(update.get("decided", 0), self._last_of_id)
        effects.decided += edits.advance(confirmed, decided, rejection, rest, now)
        edits.cursor = update["cursor"]
        self.seen_revision = _cursor_revision(update["cursor"])
        if self.earlier_ids:
            self.earlier_ids[0].order_later_edits(effects.decided, edits.pending, update["cursor"])
        self._complete_flushes()
        return effects

    def _open(self) -> None:
        self.is_open = True
        self._openings += 1
        self._needs_whole = False
        self._accepted = 0
        for flush in self._flushes:
            flush.revision = None

    def _check_type(self, actual: str | None) -> None:
        if actual is not None and actual not in (("map", "register") if self._kind == "document" else (self._kind,)):
            detail = f"{self._key} is a {actual}, not a {self._kind}; open a copy with that type"
            raise HubError(409, {"code": "type_mismatch", "detail": detail})

    # Requests

    @property
    def has_request(self) -> bool:
        return self.is_open and (self._can_send_edits or bool(self._flushes and self._unasked_flushes()))

    @property
    def _can_send_edits(self) -> bool:
        return self._accepted <= self.edits.decided < self._last_sendable

    @property
    def pause_end(self) -> float:
        """The time before which the next request must not be sent."""
        oldest = self.edits.pending[0] if self.edits.pending else None
        if oldest is None or not oldest.continues_run or oldest.number <= self._awaited or self._flushes:
            return -math.inf
        return self._sent_at + _RUN_PAUSE

    def hurry(self, number: int) -> None:
        """Lets the edits up to this number go without a pause."""
        self._awaited = max(self._awaited, number)

    def next_request(self, now: float, *, needs_room: bool = False) -> _EditRequest | None:
        """The caller reports the outcome of each request before it asks for the next."""
        if not self.has_request or now < self.pause_end:
            return None
        self._sent_at = now
        # A flush goes first, so that it also ends while other threads keep editing.
        if flushes := self._unasked_flushes():
            return _EditRequest({"edits": []}, self._openings, flushes)
        oldest = self.edits.decided + 1
        last = oldest if oldest <= self._alone_until else self._last_sendable
        edits = _next_edits(self.edits, last, now, has_base=not self._has_stale_base, needs_room=needs_room)
        body: dict[str, JSON] = {"edits": edits}
        if self.edits.pending[0].patch and not self._has_stale_base:
            body["base"] = self.edits.cursor
        self._sent = max(self._sent, body["edits"][-1]["n"])
        return _EditRequest(body, self._openings)

    def receive_response(self, request: _EditRequest, response: dict[str, JSON]) -> None:
        if request.opening != self._openings:
            return
        if request.body["edits"]:
            self._accepted = response["accepted"]
            self._has_stale_base = False
        for flush in request.flushes:
            flush.revision = _cursor_revision(response["cursor"])
        self._complete_flushes()

    def receive_error(self, request: _EditRequest, error: HubError | Unreachable, now: float) -> _Effects | None:
        """Returns None if the request must be retried after a backoff.

        Raises _MustReconnect, or the error itself if it fails the copy.
        """
        if not isinstance(error, HubError) or _is_transient(error):
            return None
        if error.code == "unknown_copy":
            if request.opening != self._openings:
                return None
            self.is_open = False
            raise _MustReconnect(f"the hub does not know the copy of {self._key}")
        edits = request.body["edits"]
        if error.code == "stale_base" and "base" in request.body:
            self._has_stale_base = True
            return _Effects()
        if error.status not in _UNREADABLE or not edits:
            raise error
        if len(edits) > 1:
            self._alone_until = edits[-1]["n"]
            return _Effects()
        number = edits[0]["n"]
        rejection = {"first": number, "n": number, "code": error.code, "detail": error.detail}
        return _Effects(decided=self.edits.advance(self.edits.confirmed, number, rejection, [], now))

    # Flushes

    def begin_flush(self) -> _Flush:
        flush = _Flush(self.edits.newest)
        self._flushes.append(flush)
        return flush

    def end_flush(self, flush: _Flush) -> None:
        self._flushes.remove(flush)

    def _unasked_flushes(self) -> list[_Flush]:
        return [
            flush for flush in self._flushes
            if flush.revision is None and not flush.is_complete and flush.edit <= self.edits.decided]

    def _complete_flushes(self) -> None:
        for flush in self._flushes:
            if flush.revision is not None and flush.revision <= _cursor_revision(self.edits.cursor or ""):
                flush.is_complete = True

    # Full syncs

    def receive_sync(self, request_id: str) -> None:
        self._unconfirmed[request_id] = self._sync_edits.setdefault(request_id, self.edits.newest)
        self.hurry(self._unconfirmed[request_id])
        if len(self._sync_edits) > _MAX_SYNC_REQUESTS:
            oldest = next(iter(self._sync_edits))
            del self._sync_edits[oldest]
            self._unconfirmed.pop(oldest, None)

    def take_confirmations(self) -> list[str]:
        """The IDs of the sync requests that the copy can confirm now."""
        if not (self._unconfirmed and self.is_open):
            return []
        due = [request_id for request_id, edit in self._unconfirmed.items() if edit <= self.edits.decided]
        for request_id in due:
            del self._unconfirmed[request_id]
        return due


def _exact_parts(update: dict[str, JSON]) -> list[tuple[list[_Step], int]]:
    """The steps and the `decided` of each part. Consecutive foreign parts are joined, and share one work budget."""
    parts: list[tuple[list[_Step], int]] = []
    for part in _freeze(update.get("parts", ())):
        if parts and not (parts[-1][1] or part.get("decided")):
            parts[-1][0].extend(part["patch"])
        else:
            parts.append((list(part["patch"]), part.get("decided", 0)))
    return parts


def _cursor_revision(cursor: str) -> int:
    return int(cursor.rpartition("-")[2])
