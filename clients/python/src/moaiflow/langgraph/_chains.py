"""Reads and copies values that are stored as a blob and a chain of deltas (decision 0043)."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from .._core.cache import Cache
from .._records import blobs as _blobs
from .._records import deltas as _deltas
from .._records.blobs import ROOT, Blob, Delta, StorageError
from .._records.record_changes import Transaction, View
from .._records.steps import Steps

# If another process has continued a thread, a cached value is usually within this many deltas.
_RECENT_DELTAS = 32


class Chains:
    """Caches values and deltas. A name never gets other contents, so the caches cannot become stale."""

    def __init__(self, cache_bytes: int) -> None:
        self._values: Cache[bytes] = Cache(cache_bytes * 3 // 4)
        self._deltas: Cache[Delta] = Cache(cache_bytes // 4)

    def cached(self, blob: Blob) -> bytes | None:
        return self._values.get(_blobs.identity(blob))

    def remember(self, blob: Blob, data: bytes) -> None:
        self._values.put(_blobs.identity(blob), data, len(data))

    def forget(self, blob: Blob) -> None:
        self._values.discard(_blobs.identity(blob))

    def read(self, view: View, blob: Blob, decrypt: Callable[[bytes], bytes]) -> Steps[bytes]:
        root, name = _blobs.identity(blob)
        downloaded: dict[str, Delta] = {}
        deltas = []
        while (base := self._values.get((root, name))) is None and name != ROOT:
            delta = downloaded.get(name) or self._deltas.get((root, name))
            if delta is None:
                count = _blobs.depth(name) if downloaded else _RECENT_DELTAS
                downloaded = yield from _blobs.download_deltas(view.scope.prefix, root, name, count)
                delta = downloaded.get(name) or (yield from view.report_missing(f"the delta {root}/{name}"))
            deltas.append(decrypt((yield from _contents(view, root, delta))))
            self._deltas.put((root, name), delta, sum(map(len, delta.chunks.values())))
            name = delta.parent
        if base is None:
            base = decrypt((yield from view.download(blob)))
            self._values.put((root, ROOT), base, len(base))
        try:
            data = _deltas.apply(base, deltas[::-1])
        except ValueError as error:
            raise _blobs.damage(view.scope.prefix, root, error) from error
        self.remember(blob, data)
        return data


def copy_chains(source: View, target: Transaction, blobs: Iterable[Blob]) -> Steps[dict[tuple[str, str], Blob]]:
    """Copies blobs with the deltas that they need, without decrypting them. Returns the copies by original identity."""
    copies: dict[tuple[str, str], Blob] = {}
    deltas: dict[str, Delta] = {}
    # The deepest delta of each root comes first, so that one listing has all deltas for that root.
    for blob in sorted(blobs, key=_blobs.identity, reverse=True):
        root, name = _blobs.identity(blob)
        if (root, ROOT) not in copies:
            copies[root, ROOT] = target.add_blob((yield from source.download(blob)))
            yield from target.stage()
            if name != ROOT:
                deltas = yield from _blobs.download_deltas(source.scope.prefix, root, name, _blobs.depth(name))
        missing = []
        while (root, name) not in copies:
            delta = deltas.get(name) or (yield from source.report_missing(f"the delta {root}/{name}"))
            missing.append((name, delta))
            name = delta.parent
        for name, delta in reversed(missing):
            data = yield from _contents(source, root, delta)
            copies[root, name] = target.add_delta(copies[root, delta.parent], data)
            yield from target.stage()
    return copies


def _contents(view: View, root: str, delta: Delta) -> Steps[bytes]:
    try:
        return _blobs.decode(view.scope.prefix, root, [chunk for _, chunk in sorted(delta.chunks.items())])
    except StorageError:
        # A concurrent deletion may have removed some of the chunks.
        yield from view.verify()
        raise
