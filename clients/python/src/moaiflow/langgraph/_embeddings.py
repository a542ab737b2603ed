"""Embeds the texts of a store's items and queries, and compares the vectors."""

from __future__ import annotations

import base64
import math
import operator
import struct
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from langgraph.store.base import IndexConfig, Op, PutOp, SearchOp, ensure_embeddings, get_text_at_path

from ._items import plain


@dataclass(frozen=True)
class Vectors:
    """The unit vectors for one batch, by text."""

    documents: dict[str, list[float]] = field(default_factory=dict)
    queries: dict[str, list[float]] = field(default_factory=dict)


class Embedder:
    def __init__(self, config: IndexConfig) -> None:
        self.model = ensure_embeddings(config.get("embed"))
        self._fields = config.get("fields") or ["$"]

    def texts(self, op: PutOp) -> list[str]:
        if op.value is None or op.index is False:
            return []
        value = plain(op.value)
        paths = self._fields if op.index is None else op.index
        return list(dict.fromkeys(text for path in paths for text in get_text_at_path(value, path)))

    def embed(self, ops: list[Op]) -> Vectors:
        texts = self._documents(ops)
        documents = self.model.embed_documents(texts) if texts else []
        queries = {query: _unit(self.model.embed_query(query)) for query in _queries(ops)}
        return Vectors(dict(zip(texts, map(_unit, documents), strict=True)), queries)

    async def aembed(self, ops: list[Op]) -> Vectors:
        texts = self._documents(ops)
        documents = await self.model.aembed_documents(texts) if texts else []
        queries = {query: _unit(await self.model.aembed_query(query)) for query in _queries(ops)}
        return Vectors(dict(zip(texts, map(_unit, documents), strict=True)), queries)

    def _documents(self, ops: list[Op]) -> list[str]:
        return list(dict.fromkeys(text for op in ops if isinstance(op, PutOp) for text in self.texts(op)))


def encode_vector(vector: list[float]) -> str:
    return base64.b64encode(struct.pack(f"<{len(vector)}f", *vector)).decode()


def similarity(key: str, vectors: Iterable[str], query: list[float]) -> float | None:
    """Returns the highest cosine similarity between an item's vectors and the query, or None if it has no vectors."""
    scores: list[float] = []
    for data in map(base64.b64decode, vectors):
        if len(data) != 4 * len(query):
            raise ValueError(
                f"{key} was embedded with {len(data) // 4} dimensions, but the query has {len(query)}; put the item "
                "again with the current model")
        scores.append(sum(map(operator.mul, struct.unpack(f"<{len(query)}f", data), query)))
    return max(scores, default=None)


def _queries(ops: list[Op]) -> set[str]:
    return {op.query for op in ops if isinstance(op, SearchOp) and op.query}


def _unit(vector: Sequence[float]) -> list[float]:
    length = math.hypot(*vector) or 1.0
    if not math.isfinite(length):
        raise ValueError("the embedding model returned a vector that contains NaN or infinity")
    return [float(part) / length for part in vector]
