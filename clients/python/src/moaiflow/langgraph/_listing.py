"""Lists checkpoints."""

from __future__ import annotations

import collections
import functools
import itertools
from typing import TYPE_CHECKING, Any

from .._records.record_changes import View
from .._records.records import segment
from .._records.steps import Steps
from ._checkpoints import Checkpoints, checkpoint_id, prefetch, thread_scope

if TYPE_CHECKING:
    from langchain_core.runnables import RunnableConfig
    from langgraph.checkpoint.base import CheckpointTuple

    # A checkpoint is None if it was deleted or does not match the filter.
    _Batch = list[CheckpointTuple | None]

# A batch ends at this number of checkpoints, or at this size of their values.
_BATCH_CHECKPOINTS = 100
_BATCH_BYTES = 8 << 20


class Listing:
    """Lists the names of checkpoints once, then loads them in batches, newest first."""

    def __init__(
        self, checkpoints: Checkpoints, config: RunnableConfig | None, filter: dict[str, Any] | None,
        before: RunnableConfig | None, limit: int | None,
    ) -> None:
        self._checkpoints = checkpoints
        self._settings = (config or {}).get("configurable", {})
        namespace = self._settings.get("checkpoint_ns")
        self._start = "checkpoints/" if namespace is None else f"checkpoints/{segment(namespace)}/"
        self._filter = filter or {}
        self._before = (before or {}).get("configurable", {}).get("checkpoint_id")
        self._remaining = limit
        # Scope and record names, oldest first.
        self._candidates: list[tuple[str, str]] | None = None
        self._loaded: collections.deque[CheckpointTuple | None] = collections.deque()

    def next(self) -> Steps[CheckpointTuple | None]:
        if self._remaining is not None and self._remaining <= 0:
            return None
        while self._loaded or self._candidates != []:
            if not self._loaded:
                yield from self._advance()
            elif found := self._loaded.popleft():
                if self._remaining is not None:
                    self._remaining -= 1
                return found
        return None

    def _advance(self) -> Steps[None]:
        database = self._checkpoints.database
        batch: _Batch = []
        if self._candidates is not None:
            load = functools.partial(self._load, candidates=self._candidates)
            batch = yield from database.scope(self._candidates[-1][0]).read(load, cached=True)
        elif (thread_id := self._settings.get("thread_id")) is None:
            self._candidates = sorted((yield from database.find(self._matches)), key=_age)
        else:
            self._candidates, batch = yield from thread_scope(database, thread_id).read(self._open_thread, cached=True)
        del self._candidates[len(self._candidates) - len(batch):]
        self._loaded += batch

    def _open_thread(self, view: View) -> Steps[tuple[list[tuple[str, str]], _Batch]]:
        scope = segment(str(self._settings["thread_id"]))
        names = yield from view.names(self._start)
        candidates = sorted(((scope, name) for name in names if self._matches(name)), key=_age)
        return candidates, (yield from self._load(view, candidates))

    def _load(self, view: View, candidates: list[tuple[str, str]]) -> Steps[_Batch]:
        """Loads the newest candidates, as long as they are in the same thread."""
        count = min(self._remaining, _BATCH_CHECKPOINTS) if self._remaining and not self._filter else _BATCH_CHECKPOINTS
        newest = itertools.takewhile(lambda found: found[0] == candidates[-1][0], reversed(candidates[-count:]))
        names = [name for _, name in newest]
        for namespace, group in itertools.groupby(sorted(names), lambda name: name.split("/")[1]):
            ids = [name.split("/")[2] for name in group]
            yield from prefetch(view, namespace, ids[0], ids[-1], 2 * len(ids))
        batch: _Batch = []
        for name in names:
            batch.append((yield from self._checkpoints.load(view, (yield from view.get(name)), self._filter)))
            if view.loaded_bytes >= _BATCH_BYTES or sum(map(bool, batch)) == self._remaining:
                break
        return batch

    def _matches(self, name: str) -> bool:
        id = self._settings.get("checkpoint_id")
        return (
            name.startswith(self._start) and (not id or checkpoint_id(name) == id)
            and (not self._before or checkpoint_id(name) < self._before))


def _age(candidate: tuple[str, str]) -> tuple[str, ...]:
    return checkpoint_id(candidate[1]), *candidate
