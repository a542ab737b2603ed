"""A `SessionStore` for the Claude Agent SDK. Install it with `pip install 'moaiflow[claude]'`.

    options = ClaudeAgentOptions(session_store=SwarmSessionStore(member))

Each transcript is a scope, named `session:PROJECT:SESSION` or `subpath:PROJECT:SESSION:SUBPATH`. Its keys are:

    PREFIX/heads/SCOPE                                the format version and the current generation
    PREFIX/data/SCOPE/records/GENERATION/tail         the SDK's key, the number of batches and the session's summary
    PREFIX/data/SCOPE/records/GENERATION/batches/ID   the position and the entries of one append
    PREFIX/data/SCOPE/blobs/…, …/uploads/…            chunks of records that are larger than one value

Names are percent-encoded, and long names are hashed. An append commits its batch and the tail together. If any entry
has a `uuid`, the batch's ID is a hash of its entries, so a repeated append finds that it is already stored.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import uuid
import weakref
from typing import TYPE_CHECKING, Any

try:
    from claude_agent_sdk import fold_session_summary
except ImportError as error:
    raise ImportError(
        f"moaiflow.claude needs the Claude Agent SDK ({error}); run: pip install 'moaiflow[claude]'") from error

from ._records.blobs import MAX_VALUE_BYTES, Blob, StorageError
from ._records.record_changes import Content, Record, Transaction, View
from ._records.records import Database, epoch_seconds, segment
from ._records.steps import Runner, Steps

if TYPE_CHECKING:
    from claude_agent_sdk import (
        SessionKey,
        SessionListSubkeysKey,
        SessionStoreEntry,
        SessionStoreListEntry,
        SessionSummaryEntry,
    )

    from moaiflow import AsyncMember, Member

__all__ = ["StorageError", "SwarmSessionStore"]


class SwarmSessionStore:
    """Mirrors session transcripts to a swarm, so that any machine can list and resume them. It needs asyncio.

    All keys begin with `prefix`. If the swarm sets `limits.value_bytes`, pass that limit as `value_bytes`.
    """

    def __init__(
        self, member: Member | AsyncMember, prefix: str = "claude-sessions", *, value_bytes: int = MAX_VALUE_BYTES
    ) -> None:
        self._runner = Runner(member)
        self._database = Database(prefix, value_bytes)
        self._append_locks: weakref.WeakValueDictionary[tuple[object, str], asyncio.Lock]
        self._append_locks = weakref.WeakValueDictionary()

    async def append(self, key: SessionKey, entries: list[SessionStoreEntry]) -> None:
        """Adds all entries to a transcript, or none. Concurrent calls on one event loop are stored in call order."""
        if not entries:
            return
        name = _scope_name(key)
        async with self._append_locks.setdefault((asyncio.get_running_loop(), name), asyncio.Lock()):
            await self._runner.arun(self._append(name, key, entries))

    async def load(self, key: SessionKey) -> list[SessionStoreEntry] | None:
        """Returns a transcript, or None if it does not exist. An entry replaces an earlier one with the same `uuid`."""
        return await self._runner.arun(self._database.scope(_scope_name(key)).read(_load))

    async def list_sessions(self, project_key: str) -> list[SessionStoreListEntry]:
        summaries = await self.list_session_summaries(project_key)
        return [{"session_id": summary["session_id"], "mtime": summary["mtime"]} for summary in summaries]

    async def list_session_summaries(self, project_key: str) -> list[SessionSummaryEntry]:
        return [_summary(tail) for tail in await self._runner.arun(self._tails(f"session:{segment(project_key)}:"))]

    async def list_subkeys(self, key: SessionListSubkeysKey) -> list[str]:
        return [tail.document["subpath"] for tail in await self._runner.arun(self._tails(_subpaths_start(key)))]

    async def delete(self, key: SessionKey) -> None:
        """Deletes a transcript. Deleting a session's main transcript also deletes those of its subagents."""
        await self._runner.arun(self._delete(key))

    async def remove_leftovers(self, older_than: float = 3600) -> int:
        """Deletes the keys that interrupted appends and deletions left behind, and returns their number.

        An append that has been running for `older_than` seconds counts as interrupted. If it is not, it starts again.
        """
        return await self._runner.arun(self._remove_leftovers(older_than))

    def _append(self, name: str, key: SessionKey, entries: list[SessionStoreEntry]) -> Steps[None]:
        if any(map(_uuid, entries)):
            batch = "batches/" + hashlib.sha256(json.dumps(entries).encode()).hexdigest()[:40]
        else:
            # Entries such as titles have no identity, and may be repeated on purpose.
            batch = "batches/" + uuid.uuid4().hex

        def change(transaction: Transaction) -> Steps[None]:
            if (yield from transaction.get(batch)):
                return
            tail = yield from transaction.get("tail")
            position = tail.document["batches"] if tail else 0
            document: dict[str, Any] = {**key, "batches": position + 1}
            if key.get("subpath") is None:
                document["summary"] = fold_session_summary(_summary(tail) if tail else None, key, entries)["data"]
            transaction.put(batch, {"position": position, "entries": entries})
            transaction.put("tail", document, replaces=tail)

        yield from self._database.scope(name).update(change)

    def _tails(self, start: str) -> Steps[list[Record]]:
        tails = []
        for scope in (yield from self._database.scopes(start)):
            if tail := (yield from scope.read(lambda view: view.get("tail"))):
                tails.append(tail)
        return tails

    def _delete(self, key: SessionKey) -> Steps[None]:
        # Subagents go first, so that an interrupted deletion leaves the session listed and can be repeated.
        if key.get("subpath") is None:
            for scope in (yield from self._database.scopes_with_data(_subpaths_start(key))):
                yield from scope.delete(_references)
        yield from self._database.scope(_scope_name(key)).delete(_references)

    def _remove_leftovers(self, older_than: float) -> Steps[int]:
        count = 0
        for scope in (yield from self._database.scopes_with_data()):
            count += yield from scope.sweep(_references, abort_after=older_than)
        return count


def _scope_name(key: SessionKey) -> str:
    subpath = key.get("subpath")
    if subpath is None:
        return f"session:{segment(key['project_key'])}:{segment(key['session_id'])}"
    if not subpath:
        raise ValueError("subpath must not be empty; omit it to address the main transcript")
    return _subpaths_start(key) + segment(subpath)


def _subpaths_start(key: SessionKey | SessionListSubkeysKey) -> str:
    return f"subpath:{segment(key['project_key'])}:{segment(key['session_id'])}:"


def _uuid(entry: SessionStoreEntry) -> str | None:
    found = entry.get("uuid")
    return found if isinstance(found, str) else None


def _summary(tail: Record) -> SessionSummaryEntry:
    mtime = round(epoch_seconds(tail.timestamp) * 1000)
    return {"session_id": tail.document["session_id"], "mtime": mtime, "data": tail.document["summary"]}


def _references(record: Content) -> list[Blob]:
    """Entries are stored inside their records, so no document refers to a blob."""
    return []


def _load(view: View) -> Steps[list[SessionStoreEntry] | None]:
    tail = yield from view.get("tail")
    if tail is None:
        return None
    records = yield from view.contents("batches/")
    batches = {record.document["position"]: record.document["entries"] for record in records}
    entries: dict[object, SessionStoreEntry] = {}
    # Batches that were appended after the tail was read are ignored, because the listing may have only some of them.
    for position in range(tail.document["batches"]):
        if position not in batches:
            yield from view.report_missing(f"batch {position}")
        for entry in batches[position]:
            entries[_uuid(entry) or object()] = entry
    return list(entries.values())
