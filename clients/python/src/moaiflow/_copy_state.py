"""One copy's side of the protocol (docs/internals/CopyProtocol.md). It has no I/O and no clock. The caller locks."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, field

from ._copy_policy import _CopyPolicy
from ._edits import _EditLog
from ._errors import EditRejected, HubError, Unreachable, _is_transient
from ._frozen import _ABSENT, _freeze
from ._models import JSON
from ._operations import _CopyKind
from ._patches import _patched, _PatchMisfit, _Step
from ._pending_edits import _PendingEdit
from ._value_sizes import _json_size
from .types import CombinedChange

_MAX_REQUEST_EDITS = 1000
_MAX_REQUEST_BYTES = 1 << 20
_MAX_SYNC_REQUESTS = 1000
# The seconds between the requests of a run, in which its edits gather.
_RUN_PAUSE = 0.015
# The bytes of an edit with one text step, without its strings.
_TEXT_EDIT_BYTES = 100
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
    has_decided: bool = False
    rejections: dict[int, EditRejected] = field(default_factory=dict)
    lost: list[JSON] = field(default_factory=list)
    combined: list[CombinedChange] = field(default_factory=list)


class _CopyState:
    def __init__(self, key: str, kind: _CopyKind) -> None:
        self._key = key
        self._kind: _CopyKind = kind
        self.edits = _EditLog(key, kind)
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
            entry["sent"] = self._sent
        return entry

    def receive_update(self, update: dict[str, JSON]) -> _Effects:
        """Raises _MustReconnect if the patch does not fit, and HubError if the key has another type."""
        self._check_type(update.get("crdt_type"))
        patch = _freeze(update["patch"])
        try:
            confirmed = _patched(_ABSENT if update.get("reset") else self.edits.confirmed, patch)
        except _PatchMisfit:
            self._needs_whole = True
            self.is_open = False
            raise _MustReconnect(f"a change of {self._key} does not fit its copy") from None
        if policy := update.get("policy"):
            self.edits.policy = _CopyPolicy(policy["value_bytes"], policy["texts"], policy.get("edit_rules", False))
        if update.get("reset"):
            patch = _freeze(self.edits.diff(self.edits.confirmed, confirmed))
        if update.get("opened"):
            self._open()
        decided = self.edits.decided
        rejections = self.edits.advance(confirmed, update.get("decided", 0), update.get("rejection"), patch)
        self.edits.cursor = update["cursor"]
        self._complete_flushes()
        return _Effects(
            patch, self.edits.decided > decided, rejections, update.get("lost", []), update.get("combined", []))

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
        return bool(self.edits.pending) and self.edits.decided >= self._accepted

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

    def next_request(self, now: float) -> _EditRequest | None:
        """The caller reports the outcome of each request before it asks for the next."""
        if not self.has_request or now < self.pause_end:
            return None
        self._sent_at = now
        # A flush goes first, so that it also ends while other threads keep editing.
        if flushes := self._unasked_flushes():
            return _EditRequest({"edits": []}, self._openings, flushes)
        body: dict[str, JSON] = {"edits": self._next_edits(now)}
        if self.edits.pending[0].patch and not self._has_stale_base:
            body["base"] = self.edits.cursor
        self._sent = max(self._sent, body["edits"][-1]["n"])
        return _EditRequest(body, self._openings)

    def _next_edits(self, now: float) -> list[dict[str, JSON]]:
        count = 1 if self.edits.pending[0].number <= self._alone_until else _MAX_REQUEST_EDITS
        candidates = itertools.islice(self._edits_of_one_form(now), count)
        edits = [next(candidates)]
        size = 0
        for fields in candidates:
            size = (size or _request_size(edits[0])) + _request_size(fields)
            if size > _MAX_REQUEST_BYTES:
                break
            edits.append(fields)
        return edits

    def _edits_of_one_form(self, now: float) -> Iterator[dict[str, JSON]]:
        """Yields the oldest pending edits that can share a request."""
        pending = self.edits.pending
        first = pending[0]
        is_typing = self.edits.policy.is_typing
        if is_typing(first.preview) and not self._has_stale_base:
            for edit in itertools.takewhile(lambda edit: is_typing(edit.preview), pending):
                yield {"n": edit.number, "patch": edit.preview}
            return
        lead = self.edits.first_lead(has_base=not self._has_stale_base) if first.patch else []
        for edit in itertools.takewhile(lambda edit: bool(edit.patch) == bool(first.patch), pending):
            yield self._edit_fields(edit, lead if edit is first else edit.lead, now)

    def _edit_fields(self, edit: _PendingEdit, lead: list[_Step], now: float) -> dict[str, JSON]:
        if not edit.patch:
            age_ms = max(0, int((now - edit.made_at) * 1000))
            return {"n": edit.number, "ops": edit.operations, "base": edit.base, "age_ms": age_ms}
        fields: dict[str, JSON] = {"n": edit.number, "patch": edit.patch}
        if lead:
            fields["from"] = lead
        if edit.follows_rejected:
            fields["follows_rejected"] = True
        if self._kind != "document":
            fields["overwrites"] = True
        elif edit.rules and self.edits.policy.takes_edit_rules:
            fields["rules"] = edit.rules
        elif edit.has_numeric_strings:
            fields["same_change"] = "numeric_strings"
        return fields

    def receive_response(self, request: _EditRequest, response: dict[str, JSON]) -> None:
        if request.opening != self._openings:
            return
        if request.body["edits"]:
            self._accepted = response["accepted"]
            self._has_stale_base = False
        for flush in request.flushes:
            flush.revision = _cursor_revision(response["cursor"])
        self._complete_flushes()

    def receive_error(self, request: _EditRequest, error: HubError | Unreachable) -> _Effects | None:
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
        rejections = self.edits.advance(self.edits.confirmed, number, rejection, [])
        return _Effects(has_decided=bool(rejections), rejections=rejections)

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


def _request_size(edit: dict[str, JSON]) -> int:
    """The approximate bytes that an edit takes in a request. It does not encode the many edits of a run."""
    patch = edit.get("patch", ())
    if len(patch) == 1 and "at" in patch[0] and "from" not in edit:
        step = patch[0]
        return _TEXT_EDIT_BYTES + _json_size(step["path"] + step["old"] + step["new"])
    return _json_size(edit)


def _cursor_revision(cursor: str) -> int:
    return int(cursor.rpartition("-")[2])
