# mypy: warn-return-any=False
"""Reads and writes the shared state."""

from __future__ import annotations

import contextlib
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection, Sequence
from typing import TYPE_CHECKING, Literal, cast, overload

from .._copies.copy_status import StoreReport
from .._copies.drafts import _Sealer, _Value
from .._copies.model_edits import _initial_document
from .._copies.operations import _check_value_class, _CopyKind
from .._core.encoding import _encode_json, _idempotency_key, _quote, _without_none
from .._core.errors import HubError
from .._core.fences import _NO_FENCE, _LeaseOption, _token_of, _unfenced_if
from .._core.frozen import _ABSENT
from .._core.models import _OMITTED, JSON, Batch, Change, Reading, Written
from .._documents.changes import PreparedChange, _Check, _TransactionChange
from .._documents.writes import Edit
from .._typed.model_types import _ModelClass, _ModelType
from .._typed.shown_defaults import _shown_defaults
from .._typed.stored_values import _stored_value
from .._typed.typed_writes import _SENT_VALUES
from ..types import (
    BatchOutcome,
    CRDTType,
    Explanation,
    KeyHistory,
    KeyStrategy,
    Operation,
    RewindReport,
    Strategy,
    SyncReport,
    Write,
)
from .client import _PAGE_SIZE
from .copies import AsyncSynchronizedCopy
from .documents import _AsyncConflictReader, _AsyncDocumentWriter
from .live_collections import AsyncLiveCollection, _Conditions
from .stores import _clear_stores, _send_stored
from .transaction import _DEFAULT_ATTEMPTS, AsyncTransaction, _Returned, _run_transaction, _with_edits_first

if TYPE_CHECKING:
    from .swarm import AsyncSwarm

# How many writes store the defaults of one document. Each stores up to 999, or meets another agent's write.
_DEFAULT_WRITES = 16


class AsyncStateReader(_AsyncConflictReader):
    """Reads the shared state. Get it from `AsyncSwarm.state`."""

    def __init__(self, swarm: AsyncSwarm) -> None:
        self._swarm = swarm
        self._read_headers: dict[str, str] = {}

    async def read(
        self, key: str, *, at: str | int | None = None, at_least: str | int | None = None, wait_ms: int | None = None,
        path: str | None = None, section: str | None = None,
    ) -> Reading | None:
        """Returns a key's value and metadata, now or `at` a revision. Returns None if the key is absent.

        With `at_least`, it first waits up to `wait_ms` for the swarm to reach that revision.

        With `path`, the value is only that part of a document, and the result is None if the part is absent.

        With `section`, the value is only the section of a text that has this heading, such as "Setup", "## Setup" or
        "Linux > Setup". It includes the heading and the subsections. The result is None if there is no such section.
        """
        if section == "":
            raise ValueError("section is empty; pass a heading, or None to read the whole text")
        poll = self._swarm.hub._long_poll(wait_ms or 0)
        while True:
            wait = None if wait_ms is None or at_least is None else poll.next_wait_ms()
            query = {"at": at, "at_least": at_least, "wait_ms": wait, "path": path, "section": section}
            try:
                return Reading._from_json(await self._swarm._call(
                    "GET", f"/state/{_quote(key)}", query=query, wait_ms=wait or 0, has="state_key",
                    headers=self._read_headers))
            except HubError as error:
                if error.code in ("unknown_key", "unknown_path"):
                    return None
                if error.code != "not_reached" or poll.is_over:
                    raise

    async def value(
        self, key: str, default: JSON = None, *, path: str | None = None, section: str | None = None
    ) -> JSON:
        """Returns a key's value, its part at `path` or a `section` of its text, or `default` if that is absent."""
        reading = await self.read(key, path=path, section=section)
        return default if reading is None else reading.value

    async def keys(self, prefix: str = "") -> AsyncGenerator[str, None]:
        """Yields the keys that start with `prefix`, in byte order."""
        async for item in self._swarm._pages("/state", "keys", {"prefix": prefix}):
            yield item["state_key"]

    async def items(self, prefix: str = "") -> AsyncGenerator[tuple[str, JSON], None]:
        """Yields the keys that start with `prefix` with their values, in byte order."""
        async for item in self._swarm._pages("/state", "keys", {"prefix": prefix, "include": "value"}):
            yield item["state_key"], item["value"]

    async def changes(self, since: str | int | None = None, prefix: str = "", *, whole: bool = False) -> Batch:
        """Returns each key that changed since a cursor once, in the order of its last change.

        With `whole`, the changes have values instead of operations.
        """
        changes: dict[str, Change] = {}
        snapshot_start: int | None = None
        while True:
            query = {"since": since, "prefix": prefix, "limit": _PAGE_SIZE, "as": "value" if whole else None}
            page = await self._swarm._call("GET", "/changes", query=query, has="changes")
            # If history is pruned between two pages, the hub starts a new snapshot.
            start = page.get("began", 0) if page["snapshot"] else None
            if start != snapshot_start:
                changes, snapshot_start = {}, start
            for change in map(Change._from_json, page["changes"]):
                # A key that changes between two pages appears again, as a whole value or as deleted.
                changes.pop(change.key, None)
                changes[change.key] = change
            if not page["more"]:
                return Batch(list(changes.values()), page["cursor"], page["snapshot"])
            since = page["next"]

    async def follow(self, since: str | int | None = None, prefix: str = "") -> AsyncGenerator[Batch, None]:
        """Yields the changes since a cursor, then each new change. Ends when the swarm is deleted."""
        if since == "head":
            # Resolve the position now, so that a reconnect before the first event misses nothing.
            status = await self._swarm.status()
            since = status["cursor"]
        snapshot: dict[str, Change] = {}
        snapshot_start: int | None = None
        events = self._swarm.hub._events(
            f"{self._swarm._path}/changes", {"since": since, "prefix": prefix}, resumes=True)
        async with contextlib.aclosing(events):
            async for name, _, data in events:
                if name not in ("change", "snapshot"):
                    continue
                changes = [Change._from_json(change) for change in data["changes"]]
                if name == "snapshot":
                    # Hold a snapshot back until it is complete. If history is pruned, the hub starts a new one.
                    if data.get("began") != snapshot_start:
                        snapshot, snapshot_start = {}, data.get("began")
                    snapshot |= {change.key: change for change in changes}
                    if data.get("cursor") is None:
                        continue
                    changes, snapshot = list(snapshot.values()), {}
                yield Batch(changes, data.get("cursor"), name == "snapshot", data.get("agent_id"))

    async def history(
        self, key: str, limit: int = 50, before: str | int | None = None, *, as_patch: bool = False
    ) -> KeyHistory:
        """Returns a page of a key's changes with their authors, newest first.

        A document write has a `patch`. With `as_patch`, it has no `delta`, which can be as large as the value.
        """
        query = {"limit": limit, "before": before, "as": "patch" if as_patch else None}
        return await self._swarm._call("GET", f"/state/{_quote(key)}/history", query=query, has="changes")

    async def explain(self, key: str, *, path: str | None = None, limit: int | None = None) -> Explanation:
        """Returns the writes that make up a key's current value. Each list has at most `limit` items.

        For a document, `authors` names the last author of each path or line, or of those at and below `path`.
        """
        query = {"path": path, "limit": limit}
        return await self._swarm._call("GET", f"/state/{_quote(key)}/explain", query=query, has="parts")

    async def sync(
        self, key: str, timeout_ms: int = 5000, quorum: int | None = None, *, all: bool = False,
        strategy: Strategy | None = None,
    ) -> SyncReport:
        """Merges the edits of a key's synchronized copies, and the answers of agents with an open session.

        The report's `copies` says which copies have the result. With `all`, the sync fails with `quorum_not_reached`
        unless every copy that the hub knows has it. For a new key without a policy, `strategy` decides how the agents'
        values merge. If an answer cannot be merged, the sync merges the others and fails with `answers_left_out`.
        """
        body = _without_none(timeout_ms=timeout_ms, quorum=quorum, all=True if all else None, strategy=strategy)
        return await self._swarm._call(
            "POST", f"/state/{_quote(key)}/sync", body, key=_idempotency_key(), has="responders",
            timeout=self._swarm.hub.timeout + timeout_ms / 1000)

    @overload
    async def copy(
        self, key: str, type: Literal["counter"], *, initial: int = ..., read_only: bool = ...,
        store: str | os.PathLike[str] | None = ..., lease: bool = ...,
    ) -> AsyncSynchronizedCopy[int]: ...

    @overload
    async def copy(
        self, key: str, type: Literal["set"], *, initial: Collection[JSON] = ..., read_only: bool = ...,
        store: str | os.PathLike[str] | None = ..., lease: bool = ...,
    ) -> AsyncSynchronizedCopy[list[JSON]]: ...

    @overload
    async def copy(
        self, key: str, type: Literal["map"], *, initial: dict[str, JSON] = ..., read_only: bool = ...,
        store: str | os.PathLike[str] | None = ..., lease: bool = ...,
    ) -> AsyncSynchronizedCopy[dict[str, JSON]]: ...

    @overload
    async def copy(
        self, key: str, type: Literal["document", "register"] = ..., *, initial: JSON = ..., read_only: bool = ...,
        store: str | os.PathLike[str] | None = ..., lease: bool = ...,
    ) -> AsyncSynchronizedCopy[JSON]: ...

    @overload
    async def copy(
        self, key: str, type: type[_Value], *, initial: _Value = ..., read_only: bool = ...,
        store: str | os.PathLike[str] | None = ..., lease: bool = ...,
    ) -> AsyncSynchronizedCopy[_Value]: ...

    async def copy(
        self, key: str, type: _CopyKind | _ModelClass = "document", *, initial: JSON = _OMITTED,
        read_only: bool = False, store: str | os.PathLike[str] | None = None, lease: bool = True,
    ) -> AsyncSynchronizedCopy[JSON]:
        """Opens a synchronized copy of a key. When this returns, the copy has the current value and is listening.

        A document is any JSON value, and the hub merges concurrent edits of its fields, lists and texts. An absent key
        reads as {}, or for the other types as 0, [], {} or None. A key of another type raises `HubError`. Close the
        copy when you are done, or use it as a context manager.

        Pass a pydantic model or a dataclass as the type to get a document whose value is an instance of it. An edit
        sends only what you changed, and keeps the stored fields that the type does not know. If the stored value lacks
        a field whose default is a number other than 0 or a list with items, this call stores that default.

        With `initial`, an absent key is first created with that value. If several agents do this at once, exactly one
        of their values is stored. An existing key stays as it is.

        A copy with `read_only` needs only the right to read, and takes no part in full syncs. The copies of
        `AsyncSwarm.state` are always read-only, because they have no agent.

        With `store`, the copy keeps its value and its edits in that folder, which belongs to this copy alone. It then
        opens and takes edits without a hub, and this call waits at most 2 s for the current value. It raises
        `StoreError` if the store is locked, damaged or another copy's. If this process is closing the store, the call
        waits up to 30 s for it, and continues with its edits.

        An edit in a handler or a lock's block is fenced like a write, wherever the copy was opened. With `lease=False`,
        no edit of this copy is fenced, and a task's completion does not wait for it.
        """
        swarm = self._swarm
        agent = self.agent if isinstance(self, AsyncState) else None
        copy: AsyncSynchronizedCopy[JSON] = AsyncSynchronizedCopy(
            swarm.hub, swarm.name, "" if agent is None else agent, key, type, read_only=read_only or agent is None,
            store=store, is_fenced=lease)
        first_value = _ABSENT
        if initial is not _OMITTED:
            if read_only or not isinstance(self, AsyncState):
                raise ValueError(f"a read-only copy cannot create {key}; pass initial to member.state.copy() instead")
            if copy._model is not None:
                initial = _initial_document(copy._model, initial)
            elif type == "set" and isinstance(initial, (set, frozenset)):
                initial = list(initial)
            if store is None:
                with _unfenced_if(not lease):
                    await self._create(key, copy.type, initial)
            else:
                first_value = _Sealer().seal(initial)
                _check_value_class(copy.type, first_value)
                # A value that is not valid Unicode could never be saved.
                _encode_json(first_value)
        await copy._open(first_value)
        if copy._model is not None and isinstance(self, AsyncState) and not read_only and copy.status.connected:
            try:
                # This changes no value that the program sees, so it must not count as a handler's write.
                with _NO_FENCE.entered():
                    if _shown_defaults(copy._model, copy._shown):
                        # An edit that began without the stored defaults could conflict with them, so the store's edits
                        # go first, and new ones begin afterwards.
                        await copy._synchronize(copy._patience, may_stay_offline=store is not None)
                        if copy.status.connected:
                            await self._store_defaults(key, copy._model)
                        await copy._synchronize(copy._patience, may_stay_offline=store is not None)
            except BaseException:
                await copy.close()
                raise
        return copy

    @overload
    async def collection(
        self, prefix: str, type: None = ..., *, fields: Collection[str] | None = ..., where: _Conditions | None = ...,
        store: str | os.PathLike[str] | None = ...,
    ) -> AsyncLiveCollection[JSON]: ...

    @overload
    async def collection(
        self, prefix: str, type: type[_Value], *, fields: Collection[str] | None = ..., where: _Conditions | None = ...,
        store: str | os.PathLike[str] | None = ...,
    ) -> AsyncLiveCollection[_Value]: ...

    async def collection(
        self, prefix: str, type: _ModelClass | None = None, *, fields: Collection[str] | None = None,
        where: _Conditions | None = None, store: str | os.PathLike[str] | None = None,
    ) -> AsyncLiveCollection[JSON]:
        """Opens the live rows of the keys that start with `prefix`. When this returns, they are current.

        A row is the key's value, or only its `fields`, such as "subject" or "owner.name". There can be 32, and a change
        of another field sends nothing. `where` lists the allowed values of fields, as in {"status": ["open", None]}. A
        list also matches by any of its items, and a missing field matches None. With a pydantic model or a dataclass as
        the type, the rows are instances of it.

        With `store`, the collection keeps its rows in that folder, which belongs to it alone. It then opens without a
        hub, and this call waits at most 2 s for the current rows. Damage or a changed query empties the store.

        It needs only the right to read. Close it when you are done, or use it as a context manager.

        Raises:
            HubError: With the code `invalid`, the query is bad, the rows exceed 8 MiB, or this client has 100
                collections open in the swarm.
            StoreError: The store is locked, or is a copy's.
        """
        collection: AsyncLiveCollection[JSON] = AsyncLiveCollection(
            self._swarm.hub, self._swarm.name, "state", prefix=prefix, type=type, fields=fields, where=where,
            store=store)
        await collection._open(_ABSENT)
        return collection

    async def clear_stores(self, folder: str | os.PathLike[str], discard_unsent: bool = False) -> None:
        """Closes this client's copies and collections with stores in `folder`, and removes the stores, as for a logout.

        It covers the stores of this agent and the read-only stores, both of this swarm, at any depth. It leaves all
        other stores and files, and does not follow symbolic links. Refused edits are removed with their stores. Call
        `send_stored` first to deliver the edits of closed copies. Connected copies send theirs.

        The client also drops the token that it got from its token function, so that the next user gets their own.

        If it raises, it has closed and removed nothing, unless a store was edited or opened during the call.

        Raises:
            StoreError: With the code `store_unsent`, a store has unsent edits. With `store_damaged` or `store_too_new`,
                it may have some. Pass `discard_unsent` to remove it anyway. With `store_locked`, another client or
                process has a store open.
            EditRejected: A copy has a rejection that no call has raised yet, and `discard_unsent` is false.
        """
        agent = self.agent if isinstance(self, AsyncState) else None
        await _clear_stores(self._swarm.hub, self._swarm.name, agent, folder, discard_unsent=discard_unsent)


class AsyncState(AsyncStateReader, _AsyncDocumentWriter):
    """Reads and writes the shared state as an agent. Get it from `AsyncMember.state`.

    A write that you repeat with the same `id` is applied once.

    In a handler, a `working` block or a `locked` block, a write is applied only while you hold that task or lock, and
    otherwise raises `LeaseLost` or `HubError`. Pass `lease=False` to write regardless. Elsewhere, such as in another
    thread or process, pass the token as `lease`.
    """

    def __init__(self, swarm: AsyncSwarm, agent: str) -> None:
        super().__init__(swarm)
        self.agent = agent
        # The hub accepts a reading's revision as a base if it knows who has read the value.
        self._read_headers = {"Moai-Reader": _quote(agent)}

    async def increment(
        self, key: str, by: int = 1, *, lease: _LeaseOption = None, id: str | None = None, min: int | None = None,
        max: int | None = None,
    ) -> Written:
        """Adds to a counter.

        If the result would be below `min` or above `max`, it raises `OutOfBounds`. With a bound, the hub does not
        return the new value, so `reading` is None. For a decimal or a part of a document, use `Edit.increment`.
        """
        if min is None and max is None:
            return await self.perform(key, [{"op": "increment", "by": by}], lease=lease, id=id)
        if isinstance(by, bool) or not isinstance(by, int):
            raise TypeError(f"a counter takes only integers, not {by!r}; use edit with Edit.increment")
        merged = await self.edit(key, Edit.increment("", by, min=min, max=max), lease=lease, id=id)
        return Written(merged.key, merged.revision, merged.version, merged.cursor, None, [])

    async def add(self, key: str, element: JSON, *, lease: _LeaseOption = None, id: str | None = None) -> Written:
        """Adds an element to a set."""
        return await self.perform(key, [{"op": "add", "element": element}], lease=lease, id=id)

    async def remove(
        self, key: str, element: JSON, *, base: str | int | None = None, lease: _LeaseOption = None,
        id: str | None = None,
    ) -> Written:
        """Removes an element from a set."""
        return await self.perform(key, [{"op": "remove", "element": element}], base=base, lease=lease, id=id)

    async def put(
        self, key: str, name: str, value: JSON, *, base: str | int | None = None, lease: _LeaseOption = None,
        id: str | None = None,
    ) -> Written:
        """Sets one field of a map."""
        return await self.perform(key, [{"op": "put", "field": name, "value": value}], base=base, lease=lease, id=id)

    async def remove_field(
        self, key: str, name: str, *, base: str | int | None = None, lease: _LeaseOption = None, id: str | None = None
    ) -> Written:
        """Removes one field of a map."""
        return await self.perform(key, [{"op": "remove_field", "field": name}], base=base, lease=lease, id=id)

    async def perform(
        self, key: str, ops: Sequence[Operation], *, base: str | int | None = None,
        if_revision: str | int | None = None, lease: _LeaseOption = None, id: str | None = None,
    ) -> Written:
        """Applies several operations to one key atomically. `if_revision` works as in `set`."""
        body = _without_none(
            agent_id=self.agent, ops=_stored_value(ops), base=base, if_revision=if_revision, lease=_token_of(lease))
        return Written._from_json(await self._swarm._call(
            "POST", f"/state/{_quote(key)}/ops", body, key=_idempotency_key(id), has="overwrote",
            is_fenced=lease is not False))

    async def set(
        self, key: str, value: JSON, *, type: CRDTType | None = None, strategy: KeyStrategy | None = None,
        base: str | int | None = None, if_revision: str | int | None = None, replace: bool = False,
        lease: _LeaseOption = None, id: str | None = None,
    ) -> Written:
        """Writes a whole value.

        For a set or map, this adds the value's elements or fields. With `base`, it also removes those that the key had
        at that cursor and that the value lacks, and merges with other agents' document edits. With `replace`, it
        overwrites the key. Without either, it raises `HubError` if it would erase another agent's document edit
        (`unseen_edit`), or if the value lacks a field or an element that you wrote (`omitted_part`).

        With `if_revision`, the write succeeds only if the key is still at that `Reading.revision`. Use 0 for an absent
        key. Do not pass a `cursor`, which counts the writes to all keys.
        """
        body = _without_none(
            agent_id=self.agent, crdt_type=type, strategy=strategy, base=base, if_revision=if_revision,
            lease=_token_of(lease))
        body["value"] = _stored_value(value)
        if replace:
            body["replace"] = True
        return Written._from_json(await self._swarm._call(
            "PUT", f"/state/{_quote(key)}", body, key=_idempotency_key(id), has="overwrote",
            is_fenced=lease is not False))

    async def delete(
        self, key: str, *, base: str | int | None = None, if_revision: str | int | None = None,
        lease: _LeaseOption = None, id: str | None = None,
    ) -> bool:
        """Deletes a key. Returns False if it was absent. `if_revision` works as in `set`."""
        if isinstance(lease, str):
            # Only a batch accepts a lease for a deletion.
            write = _without_none(state_key=key, delete=True, base=base, if_revision=if_revision)
            response = await self.batch([cast(Write, write)], lease=lease, id=id)
            return bool(response["keys"][0]["changed"] or response["keys"][0]["revision"] > 0)
        query = {"agent_id": self.agent, "base": base, "if_revision": if_revision}
        try:
            await self._swarm._call(
                "DELETE", f"/state/{_quote(key)}", query=query, key=_idempotency_key(id), has="revision",
                is_fenced=lease is not False)
        except HubError as error:
            if error.code == "unknown_key":
                return False
            raise
        return True

    async def batch(
        self, writes: Sequence[Write], *, checks: Sequence[_Check] | None = None, lease: _LeaseOption = None,
        id: str | None = None,
    ) -> BatchOutcome:
        """Applies several writes atomically. Build document writes with `DocumentWrite`.

        `checks` are the readings that the writes rely on. If one of those values has changed, nothing is written, and
        the call raises `HubError` with the code `check_failed`. That uses up the `id`. For a key that must be absent,
        pass {"state_key": key, "check": 0}. `transact` builds the checks for you. The error's `failed` has the current
        values, each with a `base` for the next check.
        """
        body = _without_none(agent_id=self.agent, lease=_token_of(lease))
        body |= await self._swarm._change_fields(writes, checks)
        outcome: BatchOutcome = await self._swarm._call(
            "POST", "/batch", body, key=_idempotency_key(id), has="keys", is_fenced=lease is not False)
        _SENT_VALUES.add(body.get("writes"), outcome["keys"])
        return outcome

    async def transact(
        self, function: Callable[[AsyncTransaction], Awaitable[_Returned]], *, attempts: int = _DEFAULT_ATTEMPTS,
        lease: _LeaseOption = None,
    ) -> _Returned:
        """Calls `function(tx)`, commits its changes of any keys atomically and once, and returns its result.

        If another write has changed a part that the function opened, it pauses and runs the function again. So the
        function must be safe to call more than once. An exception commits nothing. See `AsyncTransaction`.

        Raises:
            HubError: With the code `check_failed`, all `attempts` were outdated, and nothing was written.
            OutOfBounds: An increment would leave its bounds. Nothing was written, and the function does not run again.
            Unreachable: The commit may or may not have been applied. Read the keys before you repeat the call.
        """
        async def commit(change: _TransactionChange) -> _Returned:
            if change.writes or change.tasks:
                body = _without_none(
                    agent_id=self.agent, writes=change.writes, checks=change.checks or None, tasks=change.tasks or None,
                    lease=_token_of(lease))
                await self._swarm._call(
                    "POST", "/batch", body, key=_idempotency_key(), has="keys", is_fenced=lease is not False)
            return change.result

        return await _run_transaction(self._swarm, function, _with_edits_first(commit), attempts)

    async def prepare(
        self, function: Callable[[AsyncTransaction], Awaitable[_Returned]], *, attempts: int = _DEFAULT_ATTEMPTS
    ) -> PreparedChange[_Returned]:
        """Runs a function as `transact` does, but returns its change instead of committing it.

        Pass the change to `propose` or `ask_person`. It applies only while the parts that it opened are unchanged.
        """
        async def keep(change: _TransactionChange) -> PreparedChange[_Returned]:
            if change.tasks:
                raise RuntimeError("a prepared change cannot add tasks; add them in a step after the approval")
            # The program gets plain dicts.
            return PreparedChange([cast(Write, dict(write)) for write in change.writes], change.checks, change.result)

        return await _run_transaction(self._swarm, function, keep, attempts)

    async def send_stored(self, folder: str | os.PathLike[str]) -> list[StoreReport]:
        """Sends the edits that closed copies have left in their stores, and returns a report for each store.

        It opens, flushes and closes each store of this agent and swarm in `folder`, at any depth, in the order of their
        paths. It skips a store that is in use, and needs no hub for one without unsent edits. If the hub is down, it
        waits once for the client's `patience`, and reports the stores with edits as failed. A copy that this process
        opens meanwhile takes its store over.

        Raises:
            StoreError: The folder cannot be searched. A folder that does not exist has no stores.
        """
        return await _send_stored(self._swarm.hub, self._swarm.name, self.agent, folder)

    async def _create(self, key: str, kind: _CopyKind, initial: JSON) -> None:
        """Stores the initial value of a copy, unless the key exists."""
        # Most copies find their key, and an agent may be allowed to read a key that it must not write.
        if await self._swarm.state.read(key) is not None:
            return
        try:
            if kind == "document":
                await self.merge(key, initial, if_revision=0, keep=False)
            else:
                await self.set(key, initial, type=kind, if_revision=0)
        except HubError as error:
            if error.code != "condition_failed":
                raise

    async def _store_defaults(self, key: str, model: _ModelType) -> None:
        """Stores the defaults that an increment or an append would miss, if the hub lets this agent write them."""
        for _ in range(_DEFAULT_WRITES):
            try:
                reading = await self._swarm.state.read(key)
                if reading is None or not (defaults := _shown_defaults(model, reading.value)):
                    return
                edits = [Edit.set(path, value) for path, value in defaults.items()]
                write = cast(Write, {"state_key": key, "edits": edits, "base": reading.base})
                await self.batch(
                    [write], checks=[{"state_key": key, "path": path, "check": reading.base} for path in defaults])
            except HubError as error:
                if error.code not in ("check_failed", "merge_conflict"):
                    return

    async def undo(
        self, key: str, *, agent: str, dry_run: bool = False, id: str | None = None, lease: bool = True
    ) -> RewindReport:
        """Undoes the last change of `key` by `agent` that is still in effect. It needs only the right to write the key.

        A change is one write, or a copy's edits back to a pause of 10 s. An increment is subtracted, an appended item
        is removed, and in typed text exactly that agent's characters go. The change is undone whole or not at all.
        Pass the report's `revision` to `redo`. If it is None, nothing was written, and `staying` or `blocked` says why.

        Raises:
            HubError: With the code `invalid`, the change wrote several keys. With `trimmed`, its history is gone.
        """
        return await self._undo({"agent_id": agent, "last": True}, key, dry_run, id, lease)

    async def redo(
        self, key: str, revision: str | int, *, dry_run: bool = False, id: str | None = None, lease: bool = True
    ) -> RewindReport:
        """Reverses your own undo of `key`, given the `revision` in its report."""
        if revision is None:
            raise ValueError(f"there is nothing to redo, because the undo of {key} has written nothing")
        return await self._undo({"revision": revision}, key, dry_run, id, lease)

    async def _undo(
        self, target: dict[str, JSON], key: str, dry_run: bool, id: str | None, lease: bool
    ) -> RewindReport:
        # Without a key, the hub would take the request for a rewind of the whole entry.
        if not isinstance(key, str):
            raise TypeError(f"a key must be a string, not {key!r}")
        body = target | {"state_key": key, "author": self.agent, "dry_run": dry_run}
        return await self._swarm._call(
            "POST", "/rewind", body, key=_idempotency_key(id), has="changes", is_fenced=lease)

    async def rewind(
        self, *, agent: str | None = None, since: str | int | None = None, revision: str | int | None = None,
        keys: list[str] | None = None, partial: bool = False, dry_run: bool = False, id: str | None = None,
    ) -> RewindReport:
        """Reverts an agent's writes since a revision, or the writes of one journal entry.

        Each item in `changes` has `before` and `after`. They are None for an absent key, and are omitted for a value of
        more than 4,096 bytes. For a document, the item has a `patch`. A write that cannot be reverted whole stays,
        and is listed in `staying`.
        """
        body = _without_none(
            agent_id=agent, since=since, revision=revision, keys=keys, author=self.agent, partial=partial,
            dry_run=dry_run)
        return await self._swarm._call("POST", "/rewind", body, key=_idempotency_key(id), has="changes")
