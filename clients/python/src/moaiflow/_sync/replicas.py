# Generated from _async/replicas.py by Tools/generate-python. Do not edit.
# mypy: warn-return-any=False
"""Offline replicas and full syncs."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from .._core.encoding import _idempotency_key, _quote, _timestamp, _without_none
from .._core.errors import HubError, Unreachable, _log
from .._core.models import JSON, Answer
from .._typed.stored_values import _stored_value
from .agent import _Agent
from .concurrency import _Executor


class _Replicas(_Agent):
    """A member's calls for offline replicas and full syncs."""

    def reserve(
        self, replica: str, key: str, amount: int = 0, up: int = 0, *, id: str | None = None
    ) -> dict[str, JSON]:
        """Reserves part of a bounded counter's range for offline use, and returns the replica's total reservation."""
        fields = {"replica": replica, "amount": amount, "up": up}
        response = self._post(f"/state/{_quote(key)}/rights", fields, id, has="reserved")
        return dict(response["reserved"])

    def send_deltas(self, replica: str, deltas: list[dict[str, JSON]]) -> dict[str, JSON]:
        """Uploads the writes of one of this agent's offline replicas. A delta that is sent twice is applied once.

        `replica` is a random id of 16 hexadecimal digits. Each delta is applied atomically:

            {"n": 1, "previous_hash": "0" * 16, "timestamp": "2026-01-01T00:00:00.000Z",
             "ops": [{"state_key": "seen", "ops": [{"op": "add", "element": "x"}]}]}

        In the next request, `n` is the response's `accepted_to` plus 1, and `previous_hash` is its `hash`.
        """
        return self._post(f"/replicas/{_quote(replica)}/deltas", {"deltas": deltas}, has="accepted_to")

    def announce(self, replica: str, n: int) -> None:
        """Reports that this agent has seen a replica's writes up to delta `n`, which the hub may not have."""
        self._post(f"/replicas/{_quote(replica)}/announce", {"n": n}, has="announced")

    def resolve_delta(self, replica: str, n: int) -> None:
        """Removes a delta from the replica's list of rejected deltas."""
        self._post(f"/replicas/{_quote(replica)}/resolve", {"n": n}, has="resolved")

    def close_replica(self, replica: str) -> None:
        """Closes one of this agent's offline replicas, and frees its reservations."""
        self.swarm._call(
            "DELETE", f"/replicas/{_quote(replica)}", query={"agent_id": self.agent}, key=_idempotency_key(),
            has="closed")

    def answer(self, handler: Callable[[str], Answer | None]) -> None:
        """Opens this agent's session, and answers each full sync with the result of `handler(key)`.

        Prefer `State.copy`, which tracks its own base, applies each sync's result and is listening once it is
        open. With this low-level call, you must read the key again to get the result and your next base.

        It returns when the swarm is deleted, the token is revoked, or the agent opens another session. If the hub
        rejects an answer, the client logs a warning and continues.
        """
        handler = _Executor.adapt(handler)
        events = self.swarm.hub._events(f"{self.swarm._path}{self._agent_path}/events", {}, resumes=False)
        with contextlib.closing(events):
            for name, _, request in events:
                if name != "state_request":
                    continue
                try:
                    # The handler's own requests may fail too.
                    answer = handler(request["state_key"]) or Answer()
                    self._post(f"/sync/{request['request_id']}/responses", _answer_fields(answer), has=None)
                except (HubError, Unreachable) as error:
                    if not isinstance(error, HubError) or error.code != "unknown_request":
                        _log.warning("%s's answer for %s was not accepted: %s", self.agent, request["state_key"], error)


def _answer_fields(answer: Answer) -> dict[str, JSON]:
    fields = _without_none(
        base=answer.base, ops=_stored_value(answer.ops), share=answer.share, timestamp=_timestamp(answer.timestamp))
    if answer.ops is not None:
        # Operations without a base count from the key's creation.
        fields.setdefault("base", 0)
    elif answer.has_value:
        fields["value"] = _stored_value(answer.value)
    return fields
