"""Stores, loads and lists checkpoints and pending writes. The package's docstring describes the keys."""

from __future__ import annotations

import base64
import functools
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    get_checkpoint_metadata,
)

from .._blobs import StorageError
from .._records import Content, Database, Scope, Transaction, View, plain_name, segment
from .._steps import Steps

if TYPE_CHECKING:
    from langchain_core.runnables import RunnableConfig
    from langgraph.checkpoint.serde.base import SerializerProtocol

# A serialized object: its `type`, and either Base64 `data` or a reference in `blob`.
Value = dict[str, Any]

# Up to these sizes, a value is stored inside its record. Every checkpoint repeats the entries of all channels, so a
# channel's value is inlined only if it is about as small as a reference.
_INLINE_CHANNEL_BYTES = 64
_INLINE_BYTES = 32 << 10


def thread_scope(database: Database, thread_id: object) -> Scope:
    return database.scope(segment(str(thread_id)))


def stored_values(record: Content) -> list[Value]:
    """Lists the serialized objects in a record of any kind."""
    document = record.document
    if record.name.startswith("checkpoints/"):
        return [document["checkpoint"], document["metadata"], *document["values"].values()]
    if record.name.startswith("writes/"):
        return [write["value"] for write in document["writes"].values()]
    return []


def checkpoint_id(record_name: str) -> str:
    """Decodes the checkpoint ID in the name of a checkpoint, write or run record."""
    return plain_name(record_name.split("/")[2]) or ""


def _config(thread_id: Any, namespace: str, id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": thread_id, "checkpoint_ns": namespace, "checkpoint_id": id}}


def _pack(transaction: Transaction, serialized: tuple[str, bytes], inline_bytes: int = _INLINE_BYTES) -> Value:
    type, data = serialized
    if len(data) <= inline_bytes:
        return {"type": type, "data": base64.b64encode(data).decode()}
    return {"type": type, "blob": transaction.add_blob(data)}


class Checkpoints:
    def __init__(self, database: Database, serde: SerializerProtocol) -> None:
        self.database = database
        self._serde = serde

    def put(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> Steps[RunnableConfig]:
        settings = config["configurable"]
        thread_id, namespace, id = settings["thread_id"], settings.get("checkpoint_ns") or "", checkpoint["id"]
        if plain_name(segment(id)) is None:
            raise ValueError(f"a checkpoint ID must have 1 to 64 bytes when percent-encoded, unlike {id!r:.100}")
        parent_id = settings.get("checkpoint_id")
        place = f"{segment(namespace)}/{segment(id)}"
        values, versions = checkpoint["channel_values"], checkpoint["channel_versions"]
        metadata = get_checkpoint_metadata(config, metadata)
        run = None if metadata.get("run_id") is None else segment(str(metadata["run_id"]))
        serialized_checkpoint = self._serde.dumps_typed({k: v for k, v in checkpoint.items() if k != "channel_values"})
        serialized_metadata = self._serde.dumps_typed(metadata)
        serialize = functools.cache(lambda channel: self._serde.dumps_typed(values[channel]))
        # Only LangGraph's `DeltaChannel`s have counters.
        counters: Any = metadata.get("counters_since_delta_snapshot") or {}

        def change(transaction: Transaction) -> Steps[None]:
            latest = yield from transaction.get(f"latest/{segment(namespace)}")
            is_newest = latest is None or id > latest.document["id"]
            existing = None if is_newest else (yield from transaction.get(f"checkpoints/{place}"))
            parent = None
            if parent_id:
                parent = yield from transaction.get(f"checkpoints/{segment(namespace)}/{segment(parent_id)}")
            stored: dict[str, Value] = {
                channel: value for channel, value in (parent.document["values"] if parent else {}).items()
                if channel in versions and channel not in new_versions and value["version"] == versions[channel]}
            # If the parent was deleted meanwhile, this also stores the unchanged channels.
            for channel in values:
                if channel not in stored:
                    value = _pack(transaction, serialize(channel), _INLINE_CHANNEL_BYTES)
                    stored[channel] = value | {"version": versions.get(channel)}
            # LangGraph rebuilds these channels from the writes of ancestors.
            replayed = [channel for channel in counters if channel in versions and channel not in stored]
            if replayed and parent_id and parent is None:
                raise StorageError(
                    f"checkpoint {parent_id} of thread {thread_id!r} was deleted while the graph ran, so the channel "
                    f"{replayed[0]!r} cannot be stored; stop a graph before you delete its checkpoints")
            document = {
                "thread": str(thread_id), "namespace": namespace, "id": id, "parent": parent_id, "run": run,
                "checkpoint": _pack(transaction, serialized_checkpoint),
                "metadata": _pack(transaction, serialized_metadata), "values": stored, "replayed": replayed,
            }
            transaction.put(f"checkpoints/{place}", document, replaces=existing)
            if existing:
                transaction.mark_removal()
            old_run = existing.document["run"] if existing else None
            if old_run not in (None, run):
                transaction.remove(f"runs/{place}/{old_run}")
            if run not in (None, old_run):
                leftover = yield from transaction.get(f"runs/{place}/{run}")
                transaction.put(f"runs/{place}/{run}", {}, replaces=leftover)
            # The count changes this record on every put, so that concurrent puts and deletions conflict.
            pointer = {"id": id, "puts": 1}
            if latest:
                pointer = {"id": max(id, latest.document["id"]), "puts": latest.document["puts"] + 1}
            transaction.put(f"latest/{segment(namespace)}", pointer, replaces=latest)

        yield from thread_scope(self.database, thread_id).update(change)
        return _config(thread_id, namespace, id)

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str
    ) -> Steps[None]:
        """Stores a task's writes. They can arrive before their checkpoint, which LangGraph saves in the background."""
        settings = config["configurable"]
        parts = (settings.get("checkpoint_ns") or "", settings["checkpoint_id"], task_id)
        name = "writes/" + "/".join(map(segment, parts))
        serialized = {
            WRITES_IDX_MAP.get(channel, index): (channel, self._serde.dumps_typed(value))
            for index, (channel, value) in enumerate(writes)}

        def change(transaction: Transaction) -> Steps[None]:
            existing = yield from transaction.get(name)
            before = existing.document["writes"] if existing else {}
            merged = dict(before)
            for index, (channel, value) in serialized.items():
                old = before.get(str(index))
                # A regular write is kept, and a special one, such as an error or an interrupt, is replaced.
                if old is None or index < 0:
                    merged[str(index)] = {"channel": channel, "path": task_path, "value": _pack(transaction, value)}
                    if old and "blob" in old["value"]:
                        transaction.mark_removal()
            if merged != before:
                transaction.put(name, {"task": task_id, "writes": merged}, replaces=existing)

        yield from thread_scope(self.database, settings["thread_id"]).update(change)

    def get(self, config: RunnableConfig) -> Steps[CheckpointTuple | None]:
        settings = config["configurable"]
        namespace = segment(settings.get("checkpoint_ns") or "")

        def find(view: View) -> Steps[CheckpointTuple | None]:
            if id := settings.get("checkpoint_id"):
                return (yield from self.load(view, f"checkpoints/{namespace}/{segment(id)}", {}))
            latest = yield from view.get(f"latest/{namespace}")
            if latest is None:
                return None
            name = f"checkpoints/{namespace}/{segment(latest.document['id'])}"
            # Returning None for a missing checkpoint would make the graph start from the beginning.
            return (yield from self.load(view, name, {})) or (yield from view.report_missing(f"the record {name}"))

        return (yield from thread_scope(self.database, settings["thread_id"]).read(find))

    def load(self, view: View, name: str, filter: dict[str, Any]) -> Steps[CheckpointTuple | None]:
        """Loads a checkpoint, if it exists and its metadata matches the filter."""
        record = yield from view.get(name)
        if record is None:
            return None
        document = record.document
        metadata = yield from self._unpack(view, document["metadata"])
        if any(metadata.get(field) != wanted for field, wanted in filter.items()):
            return None
        checkpoint = yield from self._unpack(view, document["checkpoint"])
        checkpoint["channel_values"] = {}
        for channel, value in document["values"].items():
            checkpoint["channel_values"][channel] = yield from self._unpack(view, value)

        tasks = yield from view.contents(f"writes/{name.removeprefix('checkpoints/')}/")
        # LangGraph replays writes in this order.
        writes = sorted(
            (write["path"], task.document["task"], int(index), write["channel"], write["value"])
            for task in tasks for index, write in task.document["writes"].items())
        pending = []
        for _, task_id, _, channel, value in writes:
            pending.append((task_id, channel, (yield from self._unpack(view, value))))

        config = functools.partial(_config, document["thread"], document["namespace"])
        parent = config(document["parent"]) if document["parent"] else None
        return CheckpointTuple(config(document["id"]), checkpoint, metadata, parent, pending)

    def _unpack(self, view: View, value: Value) -> Steps[Any]:
        data = base64.b64decode(value["data"]) if "data" in value else (yield from view.download(value["blob"]))
        return self._serde.loads_typed((value["type"], data))


class Listing:
    """Lists the names of checkpoints once, then loads one checkpoint at a time, newest first."""

    def __init__(
        self, checkpoints: Checkpoints, config: RunnableConfig | None, filter: dict[str, Any] | None,
        before: RunnableConfig | None, limit: int | None,
    ) -> None:
        self._checkpoints = checkpoints
        self._settings = (config or {}).get("configurable", {})
        self._filter = filter or {}
        self._before = (before or {}).get("configurable", {}).get("checkpoint_id")
        self._remaining = limit
        # Scope and record names, oldest first.
        self._candidates: list[tuple[str, str]] | None = None

    def next(self) -> Steps[CheckpointTuple | None]:
        if self._remaining is not None:
            if self._remaining <= 0:
                return None
            self._remaining -= 1
        if self._candidates is None:
            self._candidates = sorted((yield from self._find()), key=lambda found: (checkpoint_id(found[1]), found))
        while self._candidates:
            scope, name = self._candidates.pop()
            load = functools.partial(self._checkpoints.load, name=name, filter=self._filter)
            if found := (yield from self._checkpoints.database.scope(scope).read(load)):
                return found
        return None

    def _find(self) -> Steps[set[tuple[str, str]]]:
        database = self._checkpoints.database
        thread_id, namespace, id = map(self._settings.get, ("thread_id", "checkpoint_ns", "checkpoint_id"))
        start = "checkpoints/" if namespace is None else f"checkpoints/{segment(namespace)}/"

        def matches(name: str) -> bool:
            return (
                name.startswith(start) and (not id or checkpoint_id(name) == id)
                and (not self._before or checkpoint_id(name) < self._before))

        if thread_id is None:
            return (yield from database.find(matches))
        names = yield from thread_scope(database, thread_id).read(lambda view: view.names(start))
        return {(segment(str(thread_id)), name) for name in names if matches(name)}
