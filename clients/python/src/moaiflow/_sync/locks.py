# Generated from _async/locks.py by Tools/generate-python. Do not edit.
# mypy: warn-return-any=False
"""Reservations: advisory locks on files and names."""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Iterator
from typing import Any

from .._encoding import _without_none
from .._errors import HubError, Unreachable, _is_transient
from .._retry import _cleanup_limits, _renewal_limits
from .._waits import _LongPoll, _Waits
from ..types import Reservation
from .agent import _Agent


class _Locks(_Agent):
    """A member's calls for reservations."""

    def lock(
        self, *files: str, names: list[str] | None = None, shared: bool = False, purpose: str = "",
        lease_ms: int | None = None, lease: str | None = None, wait_ms: int = 0, id: str | None = None,
    ) -> Reservation:
        """Reserves all of `files` (patterns as in `.gitignore`) and `names`, or none of them.

        It waits up to `wait_ms` if another agent holds one. It then raises a `HubError` with the code `reserved`, which
        names the holder and its purpose. A cancelled call reserves nothing.

        `token` in the result proves the reservation, and can be the `lease` of a write. The reservation ends after
        `lease_ms`, or with the task whose token is `lease`, or else when this agent leaves or fails.
        """
        fields = _without_none(
            files=list(files), names=names, shared=shared, purpose=purpose, lease_ms=lease_ms, lease=lease)

        def attempt(waits: _Waits) -> Reservation:
            poll = _LongPoll(wait_ms, waits)
            while True:
                try:
                    return self._post_and_wait(
                        "/reservations", fields, id, wait_ms=poll.next_wait_ms(), waits=waits, has="token")
                except HubError as error:
                    if error.code != "reserved" or poll.is_over:
                        raise

        return self.swarm.hub._runtime.acquire(attempt, lambda reservation: self.unlock(reservation["token"]))

    def unlock(self, token: str, *, force: bool = False, id: str | None = None) -> None:
        """Releases a reservation. With `force`, a person can release another agent's reservation."""
        self._post("/reservations/release", _without_none(token=token, force=force or None), id, has="released")

    @contextlib.contextmanager
    def locked(self, *files: str, lease_ms: int = 60_000, **more: Any) -> Iterator[Reservation]:
        """Holds and renews a reservation for the duration of a block. Takes the arguments of `lock`.

        If the reservation was lost, the end of the block raises a `HubError` with the code `reservation_lost`. A
        process that is forked within the block does not release it.
        """
        runtime = self.swarm.hub._runtime
        reservation = self.lock(*files, lease_ms=lease_ms, **more)
        token = reservation["token"]
        interval = lease_ms / 3000
        process = os.getpid()

        def renew() -> float | None:
            try:
                self._post(
                    "/reservations/renew", {"token": token, "lease_ms": lease_ms}, None, has="expires_at",
                    **_renewal_limits(interval, self.swarm.hub.timeout))
            except (HubError, Unreachable) as error:
                return min(1.0, interval / 4) if _is_transient(error) else None
            return interval

        def release_after(error: BaseException) -> None:
            with contextlib.suppress(HubError, Unreachable):
                self._post(
                    "/reservations/release", {"token": token}, None, has="released", **_cleanup_limits(error))

        with runtime.repeating(f"moaiflow-{self.agent}-lock", interval, renew):
            try:
                yield reservation
            except BaseException as error:
                if os.getpid() == process:
                    runtime.finish(functools.partial(release_after, error))
                raise
        if os.getpid() == process:
            runtime.finish(functools.partial(self.unlock, token))
