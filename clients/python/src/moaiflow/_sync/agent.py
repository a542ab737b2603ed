# Generated from _async/agent.py by Tools/generate-python. Do not edit.
"""The base of the classes that make up a member's API."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from .._core.encoding import _idempotency_key, _quote
from .._core.errors import WaitEnded
from .._core.models import JSON
from .._http.waits import _EXIT_TIMEOUT, _Waits

if TYPE_CHECKING:
    from .swarm import Swarm


class _Agent:
    """Sends requests on behalf of one agent."""

    def __init__(self, swarm: Swarm, agent: str) -> None:
        self.swarm = swarm
        self.agent = agent

    @property
    def _agent_path(self) -> str:
        return f"/agents/{_quote(self.agent)}"

    def _post(
        self, path: str, fields: dict[str, JSON], id: str | None = None, *, has: str | None, **options: Any
    ) -> JSON:
        """Sends a command with this agent's name and an idempotency key."""
        body = {"agent_id": self.agent} | fields
        return self.swarm._call("POST", path, body, key=_idempotency_key(id), has=has, **options)

    def _post_and_wait(
        self, path: str, fields: dict[str, JSON], id: str | None, *, wait_ms: int, waits: _Waits, has: str
    ) -> JSON:
        """Sends a command that waits for something that only one agent gets, such as a task.

        If the wait is interrupted without a response, the hub may have granted the request. Repeating it with the same
        idempotency key returns that grant.
        """
        key = waits.latest_key = _idempotency_key((waits.latest_key or id) if waits.is_repetition else id)
        waiting = fields | {"wait_ms": wait_ms} if wait_ms else fields
        try:
            return self._post(path, waiting, key, has=has, wait_ms=wait_ms, waits=waits)
        except WaitEnded as ended:
            if not ended._may_be_applied:
                raise
            return self._post(path, fields, key, has=has, patience=_EXIT_TIMEOUT, timeout=_EXIT_TIMEOUT)
