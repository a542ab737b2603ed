"""Decides which reads of one run of a transaction fit together. It has no I/O."""

from __future__ import annotations

from dataclasses import dataclass

from ._errors import HubError
from ._frozen import _ABSENT
from ._key_draft import _KeyDraft
from ._models import JSON
from ._paths import _format_path, _is_within, _parse_path, _Path

# With at most this many checks, a read sends them at once. More would cost the hub time for every read of a large
# transaction, and fewer would cost a second request whenever the key has changed since the first read.
_MAX_EAGER_CHECKS = 8


@dataclass(frozen=True)
class _ReadRequest:
    key: str
    path: _Path
    body: dict[str, JSON]
    # The number of accepted reads whose checks the body has, or None if it has left them out.
    confirms: int | None


class _TransactionState:
    """All accepted reads have the values that the swarm had at one revision."""

    def __init__(self) -> None:
        self._drafts: dict[str, _KeyDraft] = {}
        self._reads = 0
        self._epoch = ""
        self._revision = 0
        # The failed check that has ended this run.
        self.failed_check: HubError | None = None
        self.has_ended = False

    def check_usable(self) -> None:
        if self.has_ended:
            raise RuntimeError("the transaction has ended; use it only until its function returns")
        if self.failed_check is not None:
            raise self.failed_check

    def draft(self, key: str) -> _KeyDraft:
        self.check_usable()
        if not isinstance(key, str):
            raise TypeError(f"a key must be a string, not {key!r}")
        if key not in self._drafts:
            self._drafts[key] = _KeyDraft(key)
        return self._drafts[key]

    @property
    def checks(self) -> list[dict[str, JSON]]:
        return [check for draft in self._drafts.values() for check in draft.checks]

    def read_request(self, key: str, path: _Path, *, must_confirm: bool) -> _ReadRequest:
        body: dict[str, JSON] = {"path": _format_path(path)} if path else {}
        if self._reads > _MAX_EAGER_CHECKS and not must_confirm:
            return _ReadRequest(key, path, body, None)
        return _ReadRequest(key, path, body | {"checks": self.checks} if self._reads else body, self._reads)

    def receive(self, request: _ReadRequest, response: dict[str, JSON]) -> bool:
        """Returns False if the read must be sent again, to confirm the earlier reads."""
        draft = self.draft(request.key)
        path = _parse_path(response.get("path", ""))
        if not _is_within(request.path, path):
            raise ValueError(f"the hub has read {request.key}{response['path']} instead of {request.body.get('path')}")
        epoch, _, revision = response["cursor"].rpartition("-")
        # With asyncio, other reads can have been accepted since this one was sent.
        if request.confirms == self._reads:
            self._epoch = epoch
            self._revision = int(revision)
        elif not (epoch == self._epoch and response["unchanged_since"] <= self._revision <= int(revision)):
            return False
        self._reads += 1
        draft.open(path, response.get("value", _ABSENT), response["check"])
        return True

    def finish(self) -> list[dict[str, JSON]]:
        """Returns the writes."""
        return [write for draft in self._drafts.values() if (write := draft.finish())]
