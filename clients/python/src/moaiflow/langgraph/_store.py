"""LangGraph's long-term memory, stored in a swarm's shared state."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from langgraph.store.base import BaseStore, GetOp, IndexConfig, ListNamespacesOp, Op, PutOp, Result, SearchOp, TTLConfig

from .._core.cache import DEFAULT_CACHE_BYTES
from .._records import blobs as _blobs
from .._records.steps import Runner, Steps
from ._catalog import Catalog
from ._embeddings import Embedder, Vectors, encode_vector
from ._expiry import Expiry
from ._items import item_key, item_write
from ._queries import Queries
from ._sweeper import Sweeper

if TYPE_CHECKING:
    from concurrent.futures import Future

    from moaiflow import AsyncMember, Member

_SWEEP_MINUTES = 5
_STOP_SECONDS = 60


class SwarmStore(BaseStore):
    """A LangGraph `BaseStore` that graphs in any number of threads and processes can share.

    Each item is the key `PREFIX/NAMESPACE/…/KEY` of the shared state, so `moai-flow state history` shows who wrote it
    and `moai-flow state rewind` undoes a write. The puts of one batch are atomic up to 1,000 items and 4 MiB,
    or on a cluster up to the `max_payload` of NATS.

    A search returns the most recently written items first. With `index`, a search that has a `query` returns the most
    similar items first. `created_at` is the time of the last write, as in LangGraph's `InMemoryStore`.

    `ttl` is LangGraph's `TTLConfig`. An expired item stays readable until a sweep, unless you set `omit_expired`.
    Searches cache up to about `cache_bytes`, and check with the hub that the cache is current.

    A key above 512 bytes is stored under its start and a hash. An item's value, embeddings and long key can have
    512 KiB of JSON, nested up to 64 levels. If an item is invalid, none of its batch is stored, and the `ValueError`
    or `TypeError` names the item.
    """

    supports_ttl = True

    def __init__(
        self, member: Member | AsyncMember, prefix: str = "langgraph", *, index: IndexConfig | None = None,
        ttl: TTLConfig | None = None, cache_bytes: int = DEFAULT_CACHE_BYTES,
    ) -> None:
        self._runner = Runner(member)
        self._prefix = prefix
        self._embedder = Embedder(index) if index else None
        self.index_config = index
        self.embeddings = self._embedder.model if self._embedder else None
        self.ttl_config = ttl
        catalog = Catalog(cache_bytes)
        self._expiry = Expiry(prefix, catalog)
        self._queries = Queries(prefix, catalog, self._expiry, omit_expired=bool(ttl and ttl.get("omit_expired")))
        self._sweeper: Sweeper | None = None

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """Performs all reads, then all puts. If an item is put more than once, the last put wins."""
        ops = list(ops)
        vectors = self._embedder.embed(ops) if self._embedder else Vectors()
        return self._runner.run(self._batch(ops, vectors))

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        ops = list(ops)
        vectors = await self._embedder.aembed(ops) if self._embedder else Vectors()
        return await self._runner.arun(self._batch(ops, vectors))

    def sweep_ttl(self) -> int:
        """Deletes the expired items, and returns their number. It keeps an item that is put or refreshed meanwhile."""
        return self._runner.run(self._expiry.sweep())

    async def asweep_ttl(self) -> int:
        return await self._runner.arun(self._expiry.sweep())

    def start_ttl_sweeper(self, sweep_interval_minutes: float | None = None) -> Future[None]:
        """Calls `sweep_ttl` periodically in a thread. The interval defaults to that in `ttl`, or else five minutes."""
        if self._sweeper is None or self._sweeper.is_stopping:
            minutes = sweep_interval_minutes or (self.ttl_config or {}).get("sweep_interval_minutes") or _SWEEP_MINUTES
            self._sweeper = Sweeper(self.sweep_ttl, minutes)
        return self._sweeper.future

    def stop_ttl_sweeper(self, timeout: float | None = None) -> bool:
        """Returns False if a sweep is still running after `timeout` seconds, or 60. On an event loop, pass 0."""
        return self._sweeper is None or self._sweeper.stop(_STOP_SECONDS if timeout is None else timeout)

    def _batch(self, ops: list[Op], vectors: Vectors) -> Steps[list[Result]]:
        results: list[Result] = []
        puts: dict[str, PutOp] = {}
        for op in ops:
            if isinstance(op, PutOp):
                puts[item_key(self._prefix, op.namespace, op.key)] = op
                results.append(None)
            elif isinstance(op, GetOp):
                results.append((yield from self._queries.get(op)))
            elif isinstance(op, SearchOp):
                results.append((yield from self._queries.search(op, vectors.queries.get(op.query or ""))))
            elif isinstance(op, ListNamespacesOp):
                results.append((yield from self._queries.namespaces(op)))
            else:
                raise ValueError(f"{type(op).__name__} is not a store operation")  # noqa: TRY004, as LangGraph does
        # Every item is validated before the first one is written.
        writes = []
        for key, op in puts.items():
            texts = self._embedder.texts(op) if self._embedder else []
            encoded = [encode_vector(vectors.documents[text]) for text in texts]
            writes.append(item_write(self._prefix, key, op.value, op.ttl, encoded))
        yield from _blobs.write_all(writes)
        return results
