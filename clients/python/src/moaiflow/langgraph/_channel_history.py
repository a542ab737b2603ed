"""Collects the snapshots and writes from which LangGraph rebuilds a `DeltaChannel`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from .._records.record_changes import View
from .._records.records import segment
from .._records.steps import Steps
from ._checkpoints import Checkpoints, find_checkpoint, prefetch, thread_scope
from ._pending_writes import pending_writes

if TYPE_CHECKING:
    from langchain_core.runnables import RunnableConfig
    from langgraph.checkpoint.base import DeltaChannelHistory


def channel_history(
    checkpoints: Checkpoints, config: RunnableConfig, channels: Sequence[str]
) -> Steps[dict[str, DeltaChannelHistory]]:
    def collect(view: View) -> Steps[dict[str, DeltaChannelHistory]]:
        histories: dict[str, DeltaChannelHistory] = {channel: {"writes": []} for channel in channels}
        record = yield from find_checkpoint(view, config)
        if record is None or not record.document["parent"]:
            return histories
        _, namespace, last = record.name.split("/")
        # This only saves requests. The loop reads any ancestor outside the range on its own.
        first = min(record.document.get("snapshots", {}).get(channel, "") for channel in channels)
        yield from prefetch(view, namespace, min(first, last), last)

        unfinished = set(channels)
        visited = {record.document["id"]}
        while unfinished and (parent := record.document["parent"]) and parent not in visited:
            visited.add(parent)
            record = yield from view.get(f"checkpoints/{namespace}/{segment(parent)}")
            if record is None:
                break
            for task, channel, value in reversed((yield from pending_writes(view, record))):
                if channel in unfinished:
                    write = yield from checkpoints.codec.unpack(view, value)
                    histories[channel]["writes"].append((task, channel, write))
            for channel in unfinished & record.document["values"].keys():
                value = record.document["values"][channel]
                histories[channel]["seed"] = yield from checkpoints.codec.unpack(view, value, channel)
                unfinished.remove(channel)
        for history in histories.values():
            history["writes"].reverse()
        return histories

    if not channels:
        return {}
    scope = thread_scope(checkpoints.database, config["configurable"]["thread_id"])
    return (yield from scope.read(collect, cached=True))
