"""Copies, prunes and deletes threads."""

from __future__ import annotations

import collections
import functools
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .._records.blobs import Blob, Conflict, identity
from .._records.record_changes import Content, Transaction, View
from .._records.records import Database, Scope, is_older, segment
from .._records.steps import Steps
from ._chains import copy_chains
from ._checkpoints import checkpoint_id, stored_values, thread_scope
from ._pending_writes import detach

# The checkpoint documents of one namespace, by ID.
Documents = dict[str, dict[str, Any]]

# A batch takes 1,000 writes, and a commit adds a few of its own.
_REMOVALS_PER_COMMIT = 990


def prune(database: Database, thread_ids: Sequence[str], strategy: str) -> Steps[None]:
    if strategy not in ("keep_latest", "delete"):
        raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")

    def outdated(documents: Documents) -> set[str]:
        newest = max(documents)
        return documents.keys() - {newest, *_needed_ancestors(documents, newest)}

    for thread_id in _require_list(thread_ids, "thread_ids"):
        scope = thread_scope(database, thread_id)
        if strategy == "delete":
            yield from scope.delete(_references)
        else:
            yield from _delete_checkpoints(scope, outdated)


def delete_runs(database: Database, run_ids: Sequence[str]) -> Steps[None]:
    runs = {segment(str(run_id)) for run_id in _require_list(run_ids, "run_ids")}
    if not runs:
        return

    def of_runs(documents: Documents) -> set[str]:
        selected = {id for id, document in documents.items() if document["run"] in runs}
        for id in documents.keys() - selected:
            document = documents[id]
            # A chain of needed ancestors that reaches a selected checkpoint has a last link that does so directly.
            if document["replayed"] and document["parent"] in selected:
                raise ValueError(
                    f"checkpoint {id} of thread {document['thread']!r} needs a run that would be deleted to rebuild "
                    f"the channel {document['replayed'][0]!r}; delete the later runs too, or use 'prune'")
        return selected

    found = yield from database.find(lambda name: name.startswith("runs/") and name.rpartition("/")[2] in runs)
    for name in sorted({scope for scope, _ in found}):
        yield from _delete_checkpoints(database.scope(name), of_runs)


def copy_thread(database: Database, source_id: str, target_id: str) -> Steps[None]:
    source = thread_scope(database, source_id)

    def copy(target: Transaction) -> Steps[None]:
        if target.generation is not None:
            raise ValueError(f"cannot copy to thread {target_id!r}, which already exists; delete it first")
        view = View(source, (yield from source.head()))
        newest: dict[str, str] = {}
        # Checkpoints are read before writes, so that a checkpoint that is added meanwhile never lacks earlier writes.
        records = (yield from view.contents("checkpoints/")) + (yield from view.contents("writes/"))
        copies = yield from copy_chains(view, target, (blob for record in records for blob in _references(record)))
        for record in records:
            for value in stored_values(record):
                if "blob" in value:
                    value["blob"] = copies[identity(value["blob"])]
            if record.name.startswith("checkpoints/"):
                record.document["thread"] = str(target_id)
                _, namespace, id = record.name.split("/")
                newest[namespace] = max(newest.get(namespace, ""), record.document["id"])
                if record.document["run"] is not None:
                    target.put(f"runs/{namespace}/{id}/{record.document['run']}", {})
            target.put(record.name, record.document)
            yield from target.stage()
        for namespace, id in newest.items():
            target.put(f"latest/{namespace}", {"id": id, "puts": 0})
        yield from view.verify()
        yield from target.stage(everything=True)

    yield from thread_scope(database, target_id).update(copy)


def remove_leftovers(database: Database, older_than: float) -> Steps[int]:
    count = 0

    def remove_orphans(transaction: Transaction) -> Steps[None]:
        """Removes the writes of checkpoints that were deleted or never stored."""
        nonlocal count
        attachments = yield from _attachments(transaction)
        for name in (yield from transaction.names("checkpoints/")):
            attachments.pop(name, None)
        orphans = []
        for name in itertools.chain.from_iterable(attachments.values()):
            found = yield from transaction.get(name)
            if found and is_older(found.timestamp, older_than):
                orphans.append(found)
        for start in range(0, len(orphans), _REMOVALS_PER_COMMIT):
            batch = orphans[start:start + _REMOVALS_PER_COMMIT]
            for record in batch:
                transaction.remove(record.name, replaces=record)
            yield from transaction.commit()
            count += len(batch)

    for scope in (yield from database.scopes_with_data()):
        yield from scope.update(remove_orphans)
        count += yield from scope.sweep(_references, abort_after=older_than)
    return count


def _require_list(ids: Sequence[str], parameter: str) -> Sequence[str]:
    # A string is a sequence too, and each of its characters would be taken for an ID.
    if isinstance(ids, str):
        raise TypeError(f"{parameter} must be a list of IDs, not a string")
    return ids


def _references(record: Content) -> list[Blob]:
    return [value["blob"] for value in stored_values(record) if "blob" in value]


def _needed_ancestors(documents: Documents, id: str) -> Iterator[str]:
    """Yields the ancestors from which LangGraph rebuilds a checkpoint's `DeltaChannel`s."""
    channels = set(documents[id]["replayed"])
    # The bound ends the walk if parents form a cycle.
    for _ in documents:
        id = documents[id]["parent"]
        if not channels or id not in documents:
            return
        yield id
        channels -= documents[id]["values"].keys()


def _attachments(view: View, start: str = "") -> Steps[dict[str, list[str]]]:
    """Lists the names of run and write records, by the name of their checkpoint's record."""
    found = collections.defaultdict(list)
    for kind in ("runs/", "writes/"):
        for name in (yield from view.names(kind + start)):
            _, namespace, id, _ = name.split("/")
            found[f"checkpoints/{namespace}/{id}"].append(name)
    return found


def _delete_checkpoints(scope: Scope, select: Callable[[Documents], set[str]]) -> Steps[None]:
    """Deletes the checkpoints that `select` picks in each namespace, with their writes and unshared blobs."""
    for name in (yield from scope.read(lambda view: view.names("latest/"))):
        yield from scope.update(
            functools.partial(_delete_in_namespace, namespace=name.removeprefix("latest/"), select=select))
    yield from scope.sweep(_references)


def _delete_in_namespace(
    transaction: Transaction, namespace: str, select: Callable[[Documents], set[str]]
) -> Steps[None]:
    latest = yield from transaction.get(f"latest/{namespace}")
    records = yield from transaction.contents(f"checkpoints/{namespace}/")
    if latest is None or not records:
        return
    documents = {record.document["id"]: record.document for record in records}
    selected = select(documents)
    attachments = yield from _attachments(transaction, f"{namespace}/")
    # Descendants go first, so that an interruption leaves every remaining checkpoint with its ancestors.
    names = []
    for id in sorted(selected, reverse=True):
        name = f"checkpoints/{namespace}/{segment(id)}"
        names += [name, *attachments.get(name, [])]

    carriers = {record.name: record.document["carried"]["id"] for record in records if "carried" in record.document}

    while names:
        batch = set(names[:_REMOVALS_PER_COMMIT])
        # A checkpoint's writes must stay exactly as long as the checkpoint, even if the deletion is interrupted.
        for carrier, id in list(carriers.items()):
            if (carrier in batch) != (f"checkpoints/{namespace}/{id}" in batch):
                detached = yield from detach(transaction, carrier)
                names += [name for name in detached if id in selected and name not in names]
            elif carrier not in batch:
                continue
            del carriers[carrier]
        newest = max(documents, default=None)
        for name in names[:_REMOVALS_PER_COMMIT]:
            transaction.remove(name)
            if name.startswith("checkpoints/"):
                del documents[checkpoint_id(name)]
        if newest is not None and newest not in documents:
            # The pointer must move to the newest remaining checkpoint, which is known only if none was added.
            pointer = yield from transaction.get(latest.name)
            if pointer is None or pointer.document["puts"] != latest.document["puts"]:
                raise Conflict
            if documents:
                transaction.put(latest.name, pointer.document | {"id": max(documents)}, replaces=pointer)
            else:
                transaction.remove(latest.name, replaces=pointer)
        yield from transaction.commit()
        del names[:_REMOVALS_PER_COMMIT]
