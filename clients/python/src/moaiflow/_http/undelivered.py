"""Keeps the messages of cancelled `receive` calls, because the hub has no way to take a delivery back."""

from __future__ import annotations

import time

from ..types import Message

# The swarm, the agent, and the `reply_to` of the call.
_Mailbox = tuple[str, str, str | None]


class _Undelivered:
    """Messages that the hub has delivered but no caller has seen. Each is dropped when the hub would redeliver it."""

    def __init__(self) -> None:
        self._messages: list[tuple[_Mailbox, float, Message]] = []

    def keep(self, mailbox: _Mailbox, messages: list[Message], seconds: float) -> None:
        self._messages += [(mailbox, time.monotonic() + seconds, message) for message in messages]

    def take(self, mailbox: _Mailbox, limit: int) -> list[Message]:
        if not self._messages:
            return []
        taken: list[Message] = []
        entries, self._messages = self._messages, []
        for owner, expires_at, message in entries:
            if expires_at <= time.monotonic():
                continue
            if owner == mailbox and len(taken) < limit:
                taken.append(message)
            else:
                self._messages.append((owner, expires_at, message))
        return taken
