# Generated from _async/live_collections.py by Tools/generate-python. Do not edit.
"""The live rows of many keys, or of the open questions."""

from __future__ import annotations

import json
import os
from collections.abc import Generator, Callable, Collection, Mapping
from typing import Generic, Literal

from .._copies.collection_changes import CollectionChange, _Row, _RowQueue
from .._copies.collection_store import _collection_owner, _CollectionFile, _CollectionRecorder
from .._copies.copy_store import _CopyStore
from .._copies.live_collection import _LiveCollection
from .._core.encoding import _encode_json, _without_none
from .._core.errors import InvalidDocument
from .._core.models import JSON
from .._typed.model_types import _ModelClass, _ModelType
from .streams import _StreamingClient
from .view_lifecycle import _ViewLifecycle

# The allowed values of each field.
_Conditions = Mapping[str, Collection[JSON]]


class LiveCollection(_ViewLifecycle[_LiveCollection], Generic[_Row]):
    """Read-only rows that follow the swarm. Get it from `State.collection` or `Swarm.question_collection`.

    Any thread can read it. After a permanent error, such as a deleted swarm, `rows` and `misfits` raise that error,
    unless the collection has a store or a token function.
    """

    def __init__(
        self, client: _StreamingClient, swarm: str, source: Literal["state", "questions"], *, prefix: str = "",
        type: _ModelClass | None = None, fields: Collection[str] | None = None, where: _Conditions | None = None,
        store: str | os.PathLike[str] | None = None,
    ) -> None:
        if not isinstance(prefix, str):
            raise TypeError(f"a prefix must be a string, not {prefix!r}")
        conditions = {name: _listed(values) for name, values in where.items()} if isinstance(where, Mapping) else where
        # A request that cannot be encoded would stop the client's copies. The hub checks the rest.
        query = json.loads(_encode_json(
            _without_none(source=source, prefix=prefix, fields=_listed(fields), where=conditions)))
        label = "the open questions" if source == "questions" else f"{prefix}*"
        live = _LiveCollection(f"the collection of {label}", query, None if type is None else _ModelType(label, type))
        super().__init__(client, swarm, live)
        if store is not None:
            file = _CollectionFile(store, _collection_owner(swarm, label, query))
            live.store = _CopyStore(file, _CollectionRecorder(live), self._lock)

    def __enter__(self) -> LiveCollection[_Row]:
        return self

    @property
    def rows(self) -> Mapping[str, _Row]:
        """The matching rows in the order of their keys, without a request.

        The result is a snapshot that later updates leave alone, and taking one copies nothing. Snapshots share the
        instances of a typed collection, so do not change those.
        """
        self._check_readable()
        return self._live.rows

    @property
    def misfits(self) -> Mapping[str, InvalidDocument]:
        """A snapshot of the matching rows that do not fit the type. Each error has the row's JSON in `value`."""
        self._check_readable()
        return self._live.misfits

    @property
    def cursor(self) -> str | None:
        """The position of the last update. It is None if the collection has opened offline from an empty store."""
        return self._live.cursor

    def on_change(self, callback: Callable[[CollectionChange[_Row]], object]) -> Callable[[], None]:
        """Calls `callback` after the rows or misfits have changed, and returns a function that unsubscribes it.

        It runs like the callbacks of a copy. If it falls behind, it gets several changes as one.
        """
        self._check_error()
        return self._subscribe(_RowQueue(), callback)

    def changes(self) -> Generator[CollectionChange[_Row], None, None]:
        """Yields the changes after this call, until the collection closes. Raises the error that stops it.

        A reader that falls behind gets several changes as one.
        """
        return self._follow(_RowQueue())

    def close(self) -> None:
        """Stops following the swarm, and closes the store. Raises `StoreError` if the rows cannot be saved."""
        super().close()


def _listed(values: JSON) -> JSON:
    """A set gets the same order in each process, because a changed query empties the store."""
    if isinstance(values, (str, bytes, Mapping)) or not isinstance(values, Collection):
        return values
    return sorted(values, key=_encode_json)
