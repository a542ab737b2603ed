"""The objects that `Transaction.edit` returns, and their place in a key's draft."""

from __future__ import annotations

import marshal
from collections.abc import Iterator

from .._copies.model_edits import _TypedDraft
from .._core.frozen import _freeze
from .._core.models import JSON
from .._documents.draft_edits import _plain_copy
from .._typed.model_types import _ModelType


class _MutableDraft:
    """An untyped draft is the dict or list itself. A typed one is an instance, whose changes `save` copies there.

    The container's identity marks the place, because the indexes on its path can change.
    """

    def __init__(self, container: JSON, path: str, model: _ModelType | None) -> None:
        self.container = container
        self.path = path
        self.model = None if model is None else model.model
        self._type = model
        self._typed: _TypedDraft[object] | None = None if model is None else _TypedDraft(model, _freeze(container))
        self.value: JSON = container if self._typed is None else self._typed.value

    def save(self) -> None:
        """Raises InvalidDocument if the instance no longer fits its type."""
        if self._typed is None:
            return
        edited = _plain_copy(self._typed._edited())
        if isinstance(self.container, list):
            self.container[:] = edited
        else:
            self.container.clear()
            self.container.update(edited)

    def fingerprint(self) -> bytes:
        content = self.container if self._type is None else self._type.dump(self.value, checks_types=False)
        # Version 2 of marshal does not depend on the identity of objects.
        try:
            return marshal.dumps(content, 2)
        except ValueError:  # The function has put a model or a Decimal into the draft.
            return marshal.dumps(_plain_copy(content), 2)

    def differs_from(self, fingerprint: bytes) -> bool:
        # A model whose serializer reads the clock has no stable fingerprint.
        return fingerprint != self.fingerprint() == self.fingerprint()


def _containers_in(value: JSON) -> Iterator[JSON]:
    """Yields the dicts and lists below the value."""
    for child in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        if isinstance(child, (dict, list)):
            yield child
            yield from _containers_in(child)
