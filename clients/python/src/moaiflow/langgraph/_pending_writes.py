"""Finds the pending writes of a checkpoint (decision 0043).

A task's writes have a record of their own, unless they share a commit with the next checkpoint. That checkpoint's
record then holds them in its field `carried`, so that a step takes one record.

Only a child of the namespace's newest checkpoint carries writes, so it is the next record in key order. A checkpoint
that could sort between the two is marked `unordered`. It neither carries writes nor has them carried.
"""

from __future__ import annotations

from typing import Any

from .._records.record_changes import Record, Transaction, View
from .._records.records import segment
from .._records.steps import Steps
from ._packing import Value

# A task's ID in `task`, and its `writes` by index.
Task = dict[str, Any]

# The size of the first page when the writes of one checkpoint are read.
_EXPECTED_TASKS = 8


def pending_writes(view: View, checkpoint: Record, *, is_newest: bool = False) -> Steps[list[tuple[str, str, Value]]]:
    """Returns the task, channel and value of a checkpoint's writes, in the order in which LangGraph replays them."""
    carried = [] if is_newest else (yield from _carried_tasks(view, checkpoint))
    tasks = {task["task"]: task for task in carried}
    for record in (yield from view.contents((yield from _fetch_folder(view, checkpoint.name)))):
        id = record.document["task"]
        tasks[id] = _merged(tasks[id], record.document) if id in tasks else record.document
    writes = sorted(
        (write["path"], id, int(index), write["channel"], write["value"])
        for id, task in tasks.items() for index, write in task["writes"].items())
    return [(task, channel, value) for _, task, _, channel, value in writes]


def carry(transaction: Transaction, newest: Record) -> Steps[list[Task]]:
    """Takes the writes of the newest checkpoint out of the transaction, for the record of its child."""
    id = newest.document["id"]
    # Readers assume that a task's own record is newer than its carried writes. Only an exclusive commit ensures that.
    if not transaction.deferred or not transaction.is_exclusive or "unordered" in newest.document or segment(id) != id:
        return []
    folder = yield from _fetch_folder(transaction, newest.name)
    stored = yield from transaction.names(folder)
    names = [name for name in transaction.deferred if name.startswith(folder) and name not in stored]
    return list(map(transaction.deferred.pop, names))


def detach(transaction: Transaction, carrier_name: str) -> Steps[list[str]]:
    """Moves the writes that a checkpoint carries to records of their own, and returns the names of those records."""
    carrier = (yield from transaction.get(carrier_name)) or (yield from transaction.report_missing(carrier_name))
    document = dict(carrier.document)
    # Another client can have moved them since the caller read the record.
    carried = document.pop("carried", {"tasks": []})
    names = []
    for task in carried["tasks"]:
        name = f"writes/{carrier.name.split('/')[1]}/{carried['id']}/{segment(task['task'])}"
        own = yield from transaction.get(name)
        transaction.put(name, _merged(task, own.document) if own else task, replaces=own)
        # Each of these records can have the size of a whole value.
        yield from transaction.commit()
        names.append(name)
    transaction.put(carrier.name, document, replaces=carrier)
    transaction.mark_removal()
    yield from transaction.commit()
    return names


def _merged(older: Task, newer: Task) -> Task:
    """A regular write is kept, and a special one, which has a negative index, is replaced."""
    kept = {index: write for index, write in older["writes"].items() if int(index) >= 0}
    return older | {"writes": older["writes"] | newer["writes"] | kept}


def _carried_tasks(view: View, checkpoint: Record) -> Steps[list[Task]]:
    if "unordered" in checkpoint.document:
        return []
    following = yield from view.following(checkpoint.name)
    while following and "unordered" in following.document:
        following = yield from view.following(following.name)
    carried = following.document.get("carried") if following else None
    return carried["tasks"] if carried and carried["id"] == checkpoint.document["id"] else []


def _fetch_folder(view: View, checkpoint_name: str) -> Steps[str]:
    """Caches the records of a checkpoint's tasks, and returns the start of their names."""
    _, namespace, id = checkpoint_name.split("/")
    yield from view.prefetch(f"writes/{namespace}/", f"{id}/", f"{id}/", _EXPECTED_TASKS)
    return f"writes/{namespace}/{id}/"
