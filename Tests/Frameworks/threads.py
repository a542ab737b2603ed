"""Builds LangGraph checkpoints without a graph."""

from langgraph.checkpoint.base import empty_checkpoint


def config(thread="t", namespace=""):
    return {"configurable": {"thread_id": thread, "checkpoint_ns": namespace}}


def put(saver, parent, id, values, changed=None, **metadata):
    """Stores the checkpoint with the number `id`. Channels that are not `changed` have version 1."""
    changed = values if changed is None else changed
    versions = {channel: id if channel in changed else 1 for channel in values}
    checkpoint = empty_checkpoint() | {"id": f"{id:06}", "channel_values": values, "channel_versions": versions}
    return saver.put(parent, checkpoint, metadata, dict.fromkeys(changed, id))


def contents(saver, thread="t"):
    """Loads a whole thread, newest first, and checks that `get_tuple` agrees on the newest checkpoint."""
    listed = list(saver.list(config(thread)))
    assert saver.get_tuple(config(thread)) == (listed[0] if listed else None), "the latest checkpoint is not the newest"
    return [(int(found.checkpoint["id"]), found.checkpoint["channel_values"], found.pending_writes) for found in listed]
