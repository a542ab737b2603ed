# Generated from _async/uploads.py by Tools/generate-python. Do not edit.
"""Uploads the edits of a synchronized copy as the deltas of a replica, so that the hub applies each once."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Callable
from typing import TYPE_CHECKING

from .._edits import _Edit
from .._encoding import _timestamp
from .._errors import EditRejected, HubError, Unreachable, _is_transient
from .._models import JSON
from .._waits import _EXIT_TIMEOUT
from .replicas import _Replicas

if TYPE_CHECKING:
    from .swarm import Swarm

_REPLICA_ERRORS = ("unknown_replica", "replica_closed", "out_of_order", "replica_forked", "too_many_refused")
# The statuses for a body that the hub does not read, for example because a value is nested too deeply.
_UNREADABLE = (400, 413, 422)


class _Uploader:
    """Calls `delivered` once for each edit, in order, with its rejection or None."""

    def __init__(
        self, swarm: Swarm, agent: str, key: str, delivered: Callable[[EditRejected | None], None]
    ) -> None:
        self._member = _Replicas(swarm, agent)
        self._key = key
        self._delivered = delivered
        # The edits whose outcome is unknown.
        self._batch: list[_Edit] = []
        # The replica and number of each rejected delta that the hub still keeps.
        self._unresolved: list[tuple[str, int]] = []
        # The writes of the previous replica. An edit may remove what they added, although its base is older.
        self._seen: dict[str, int] = {}
        self._start_replica()

    def upload(self, batch: list[_Edit]) -> None:
        """Returns once no edit is in doubt. After a failure, it ignores `batch` and resends the previous one."""
        self._resolve_rejections()
        self._batch = self._batch or batch
        count = len(self._batch)
        while self._batch:
            try:
                response = self._member.send_deltas(self._replica, self._deltas(count))
            except HubError as error:
                if error.code in _REPLICA_ERRORS:
                    self._recover(error)
                elif _is_transient(error) or error.status not in _UNREADABLE:
                    raise
                elif count > 1:
                    # Single deltas show which edit is at fault.
                    count = 1
                else:
                    self._delivered(EditRejected(error.code, error.detail, self._batch.pop(0).operations))
            else:
                refused = {each["n"]: each for each in response["refused"]}
                self._advance(response["accepted_to"], response["hash"], refused)
        self._resolve_rejections()

    def close(self) -> None:
        """Tries only briefly, because the hub also closes an idle replica by itself."""
        if self._accepted_to:
            with contextlib.suppress(HubError, Unreachable):
                self._member.swarm._call(
                    "DELETE", f"/replicas/{self._replica}", query={"agent_id": self._member.agent}, has="closed",
                    patience=0, timeout=5 * _EXIT_TIMEOUT)

    def _start_replica(self) -> None:
        self._replica = secrets.token_hex(8)
        self._accepted_to = 0
        self._hash = "0" * 16

    def _deltas(self, count: int) -> list[dict[str, JSON]]:
        deltas: list[dict[str, JSON]] = []
        number = self._accepted_to + 1
        for edit in self._batch[:count]:
            writes = [{"state_key": self._key, "ops": edit.operations}]
            timestamp = _timestamp(edit.timestamp)
            deltas.append({"n": number, "timestamp": timestamp, "base": edit.base, "seen": self._seen, "ops": writes})
            number += 1 + len(edit.operations)
        deltas[0]["previous_hash"] = self._hash
        return deltas

    def _advance(self, accepted_to: int, hash: str, refused: dict[int, dict[str, JSON]]) -> None:
        self._hash = hash
        while self._batch and self._accepted_to < accepted_to:
            operations = self._batch.pop(0).operations
            number = self._accepted_to + 1
            self._accepted_to = number + len(operations)
            if refusal := refused.get(number):
                self._unresolved.append((self._replica, number))
            self._delivered(EditRejected(refusal["code"], refusal["detail"], operations) if refusal else None)

    def _recover(self, error: HubError) -> None:
        """Finds out which edits the hub has, and starts a new replica unless this one can continue."""
        status = self._member.swarm.replica(self._replica)
        if status is not None and status["accepted_to"] > self._accepted_to:
            refused = {each["delta"]["n"]: each for each in status["refused"]}
            # The hub lists the remaining rejections only after these are resolved, so a later round handles them.
            if status["more_refused"]:
                last = refused[max(refused)]["delta"]
                self._advance(last["last"], last["hash"], refused)
                self._resolve_rejections()
            else:
                self._advance(status["accepted_to"], status["hash"], refused)
        elif status is None and not self._accepted_to:
            # Another new replica would be rejected too.
            raise error
        else:
            if status is not None and status["accepted_to"]:
                self._seen = {self._replica: status["accepted_to"]}
            self._start_replica()

    def _resolve_rejections(self) -> None:
        while self._unresolved:
            try:
                self._member.resolve_delta(*self._unresolved[-1])
            except HubError as error:
                if error.code not in ("not_found", *_REPLICA_ERRORS):
                    raise
            self._unresolved.pop()
